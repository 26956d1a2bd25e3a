package cli

import "github.com/spf13/pflag"

// Mark says what a flag is. Help, relaying and the event of a command follow from it.
type Mark string

// The marks.
const (
	Common       Mark = "common"        // many commands have it, so the help lists it after their own
	Manual       Mark = "manual"        // --stack supplies its value, so the help lists it last
	NamesCluster Mark = "names-cluster" // the variable for --stack may then name another cluster
	Selects      Mark = "selects"       // it names another target, so like NamesCluster it must not be empty
	NeedsNoAWS   Mark = "needs-no-aws"  // with it, a command may work without credentials
	LocalFile    Mark = "local-file"    // no other machine can read its value
	Secret       Mark = "secret"        // its value may contain a password
	Public       Mark = "public"        // its value is no key, so an event may contain it
	StaysHere    Mark = "stays-here"    // it is not sent to an instance
)

// Set marks flags.
func (m Mark) Set(flags *pflag.FlagSet, names ...string) {
	for _, name := range names {
		annotate(flags.Lookup(name), string(m), "")
	}
}

// Clear removes the mark from a flag.
func (m Mark) Clear(flags *pflag.FlagSet, name string) {
	delete(flags.Lookup(name).Annotations, string(m))
}

// IsOn reports whether a flag has the mark.
func (m Mark) IsOn(f *pflag.Flag) bool { return f.Annotations[string(m)] != nil }

// Given returns the name of a flag with the mark that is on the command line, or an empty string.
func (m Mark) Given(flags *pflag.FlagSet) (name string) {
	flags.Visit(func(f *pflag.Flag) {
		if name == "" && f.Changed && m.IsOn(f) {
			name = f.Name
		}
	})
	return name
}

func annotate(f *pflag.Flag, key, value string) {
	if f.Annotations == nil {
		f.Annotations = map[string][]string{}
	}
	f.Annotations[key] = []string{value}
}

package command

import (
	"cmp"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// mention matches a command line in a text, up to where it must end. One after sudo is for an instance.
var mention = regexp.MustCompile("(sudo (?:--preserve-env )?)?etcd-appliance( [a-z][^`;\n]*)")

var awsCommand = regexp.MustCompile(`aws ssm start-session|aws autoscaling resume-processes`)

// Complete makes the command lines in a text work on this machine: they get this call's account and
// cluster. So a pasted line cannot reach a cluster of the same name elsewhere.
func (c *Call) Complete(text string) string {
	root, done := c.Command.Root(), ""
	for {
		m := mention.FindStringSubmatchIndex(text)
		if m == nil {
			return awsCommand.ReplaceAllStringFunc(done+text, func(line string) string { return "aws" + accountOf(root) + line[len("aws"):] })
		}
		cmd, rest := commandAt(root, text[m[4]:m[5]])
		path := text[m[4] : m[5]-len(rest)]
		if done += text[:m[4]]; cmd != root && m[2] < 0 {
			done += accountOf(root) + path + c.stackFor(cmd, rest)
		} else {
			done += path
		}
		text = text[m[4]+len(path):]
	}
}

// commandAt returns the command that the first words of a text name, and the text after them.
func commandAt(cmd *cobra.Command, text string) (_ *cobra.Command, rest string) {
	for _, sub := range cmd.Commands() {
		rest, found := strings.CutPrefix(text, " "+sub.Name())
		if found && (rest == "" || strings.ContainsRune(" ,.:)", rune(rest[0]))) {
			return commandAt(sub, rest)
		}
	}
	return cmd, text
}

// stackFor returns the name of the cluster for a command line, unless the rest of that has one.
func (c *Call) stackFor(cmd *cobra.Command, rest string) string {
	if c.Name == "" || cmd.Flags().Lookup("stack") == nil || cmd.Annotations[needsName] != "" {
		return ""
	}
	rest, _, _ = strings.Cut(rest, "etcd-appliance ")
	for i, word := range strings.Fields(rest) {
		name, _, _ := strings.Cut(strings.TrimPrefix(word, "--"), "=")
		f := cmd.Flags().Lookup(name)
		isNaming := strings.HasPrefix(word, "--") && f != nil && (name == "stack" || cli.NamesCluster.IsOn(f))
		if isNaming || i == 0 && (strings.TrimRight(word, ",.:)") == c.Name || word == "NAME" && strings.HasSuffix(cmd.Use, "[CLUSTER]")) {
			return ""
		}
	}
	if isUnambiguous(cmd, c.Name) {
		return " " + c.Name
	}
	return " --stack " + cli.Quote(c.Name)
}

// isUnambiguous reports whether a command takes a first argument for the name of a cluster. restore
// would take it for a file if there is one, or if the environment names another cluster.
func isUnambiguous(cmd *cobra.Command, name string) bool {
	isOwn := slices.ContainsFunc(strings.Fields(cmd.Annotations[OwnWords]), func(word string) bool { return strings.HasPrefix(word, name) })
	_, noFile := os.Stat(name)
	isPlain := stackName.MatchString(name) && cli.Quote(name) == name && !states.IsInstanceID(name)
	return cmd.Annotations[takesName] != "" && isPlain && !isOwn && noFile != nil && cmp.Or(os.Getenv(config.StackVariable), name) == name
}

// completing is [Call.Complete] for an output.
type completing struct {
	call *Call
	to   io.Writer
}

func (w completing) Write(text []byte) (int, error) {
	_, err := io.WriteString(w.to, w.call.Complete(string(text)))
	return len(text), err
}

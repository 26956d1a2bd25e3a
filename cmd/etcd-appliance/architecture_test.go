package main_test

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
)

// These tests enforce the architecture (docs/dev/architecture.md), as far as imports show it. Each rule has a reason. Change a rule only if
// its reason no longer applies.

const (
	root   = "../.."
	module = "github.com/etcd-appliance/etcd-appliance/"
)

// may lists the only packages that a package may import.
var may = []struct {
	who     string
	imports []string
	why     string
}{
	{
		"states", []string{"cmp", "context", "errors", "fmt", "crypto/sha1", "encoding/binary", "hash/fnv", "net/netip", "slices", "strconv", "strings", "time", "github.com/looplab/fsm"},
		"states only makes decisions, and must not have access to anything else",
	},
	{
		"agent", []string{"cmp", "context", "errors", "fmt", "runtime/debug", "slices", "strings", "time", "github.com/rs/zerolog", module + "states"},
		"agent contains the control loop and its only timer; it reaches external systems through the interfaces Observer and Executor",
	},
	{
		// Before and after a run, encoding/json, os and path read and write scenarios, plans and summaries, and embed contains scenarios
		// and the page that shows a trace. sync creates the table of edges once, for runs on several cores. iter makes a daemon a
		// coroutine, which starts and stops at fixed points.
		"sim", []string{"bytes", "cmp", "context", "embed", "encoding/json", "errors", "fmt", "crypto/sha1", "encoding/binary", "hash/fnv", "html/template", "io", "iter", "maps", "math", "math/bits",
			"math/rand/v2", "os", "path", "path/filepath", "regexp", "slices", "sort", "strconv", "strings", "sync", "time",
			"github.com/aws/...", "github.com/rs/zerolog", module + "agent", module + "effects", module + "states", module + "sim/..."},
		"the simulator runs the real states, agent and effects with fakes, and its result must depend only on the seed",
	},
}

// models are the packages below effects that only compute, and are no adapters.
var models = []string{module + "effects/grants", module + "effects/issued"}

// mayNot lists forbidden imports.
var mayNot = []struct {
	who, imports, why string
	except            []string
}{
	{"...", module + "cmd/...", "cmd connects the other packages; if another package needs something from it, move that out of cmd", []string{"cmd/..."}},
	{"effects/...", module + "agent", "effects uses only the types of states; the agent calls effects through its own interfaces", nil},
	{"effects/...", module + "sim/...", "the fakes implement the real interfaces, and effects must not depend on fakes", nil},
	{"effects/...", "github.com/looplab/fsm", "effects makes no decisions", nil},
	{"effects", module + "effects/...", "effects gets its adapters as interfaces; otherwise the simulator would link their dependencies", nil},
	{"effects/grants", "go.etcd.io/etcd/client/...", "it is a model, which the simulator links", nil},
	{"effects/issued", module + "effects/...", "it is a model, which the simulator links", nil},
	{"effects/archiver", "os/exec", "the simulator runs it, with databases in memory", nil},
	{"effects/archiver", "go.etcd.io/...", "the simulator runs it, with a fake of etcd", nil},
	{"effects", "go.etcd.io/...", "the simulator links effects, and would also link gRPC", nil},
	{"effects", "google.golang.org/...", "the simulator links effects, and would also link gRPC", nil},
	{"effects/archive", "go.etcd.io/etcd/client/...", "the simulator should be able to link it without gRPC", nil},
	{"effects/archive", "google.golang.org/grpc/...", "the simulator should be able to link it without gRPC", nil},
	{"effects", "os/...", "processes and files are behind interfaces, which the simulator replaces", nil},
	{"effects/etcdproc", "github.com/aws/...", "etcd must restart without AWS", nil},
	{"effects/datadir", "github.com/aws/...", "etcd must restart without AWS", nil},
	{"effects/etcdproc", "go.etcd.io/...", "etcdproc treats a server like any other process: a binary, flags, an exit status", nil},
	{"cmd/etcd-appliance/...", module + "sim/...", "the program on the instances contains neither the simulator nor the local cloud", []string{"cmd/etcd-appliance/internal/instance/instancetest"}},
	{"cmd/internal/...", module + "sim/...", "the program on the instances contains neither the simulator nor the local cloud", []string{"cmd/internal/config/configtest"}},
	{"cmd/etcd-appliance/internal/instance", module + "cmd/etcd-appliance/internal/command/...", "the daemon is no operator's command", nil},
	{"cmd/etcd-appliance/internal/instance", module + "cmd/etcd-appliance/internal/ui/...", "the daemon has no terminal", nil},
	{"cmd/etcd-appliance/internal/status/...", "github.com/prometheus/...", "status judges a cluster for every command; the daemon's server is in instance/web", nil},
	{"sim/awsfake", module + "...", "it fakes AWS and must not depend on the daemon, or it would match the daemon's assumptions instead of AWS", nil},
	{"sim/etcdfake", module + "agent", "it fakes etcd for effects, and must not depend on the decisions", nil},
	// sim reads plans and summaries, but no files during a run.
	{"sim/...", "os/...", "a run uses only memory", append(slices.Clone(simOutside), "sim")},
	{"sim/...", "net", "a run opens no socket", simOutside},
	// awsfake needs the status 404 for an error of the SDK, and types for addresses.
	{"sim/...", "net/...", "a run opens no socket", append(slices.Clone(simOutside), "sim/awsfake")},
	{"sim/...", "go.etcd.io/etcd/client/...", "etcd is faked at the interfaces of effects and effects/archive", simOutside},
	{"sim/...", "crypto/rand", "random numbers must come from the seed", simOutside},
	{"sim/...", "hash/maphash", "its seed differs in each process", nil},
	{"sim/...", "unsafe", "memory addresses differ in each process", simOutside},
	{"sim/...", "math/rand", "its generator is shared, and its algorithm can change with Go; use math/rand/v2 with a seed", nil},
	{"sim/...", "sync/...", "a run has only one goroutine", simOutside},
	{"sim/fault", module + "sim/check", "a fault must not depend on what is checked", nil},
	{"sim/check", module + "sim/fault", "a check must not depend on the injected faults", nil},
	{"...", "log", "the log uses zerolog", nil},
	{"...", "log/slog", "the log uses zerolog", nil},
}

// simOutside are the parts of sim that use real systems: the local cloud, and the comparison of the fake with real servers.
var simOutside = []string{"sim/localcloud/...", "sim/etcdconformance"}

func TestArchitecture_HasNoForbiddenImports(t *testing.T) {
	for pkg, imports := range packages(t, false) {
		for _, rule := range may {
			for _, i := range imports {
				if rule.who == pkg && !slices.ContainsFunc(rule.imports, func(allowed string) bool { return covers(allowed, i) }) {
					t.Errorf("%s imports %s: %s", pkg, i, rule.why)
				}
			}
		}
		for _, rule := range mayNot {
			if !covers(rule.who, pkg) || slices.ContainsFunc(rule.except, func(e string) bool { return covers(e, pkg) }) {
				continue
			}
			for _, i := range imports {
				if covers(rule.imports, i) && i != module+pkg && !slices.Contains(models, i) {
					t.Errorf("%s imports %s: %s", pkg, i, rule.why)
				}
			}
		}
	}
}

// Without this test, a renamed package would no longer have rules.
func TestArchitecture_RulesNameExistingPackages(t *testing.T) {
	all := packages(t, false)
	exists := func(who string) bool {
		for pkg := range all {
			if covers(who, pkg) {
				return true
			}
		}
		return false
	}
	for _, rule := range may {
		if !exists(rule.who) {
			t.Errorf("a rule names the package %s, which does not exist", rule.who)
		}
	}
	for _, rule := range mayNot {
		for _, who := range append(slices.Clone(rule.except), rule.who) {
			if !exists(who) {
				t.Errorf("a rule names the package %s, which does not exist", who)
			}
		}
	}
}

func TestArchitecture_TestsOutsideCmdDoNotImportCmd(t *testing.T) {
	for pkg, imports := range packages(t, true) {
		for _, i := range imports {
			if strings.HasPrefix(i, module+"cmd/") && !strings.HasPrefix(pkg, "cmd/") {
				t.Errorf("%s imports %s in a test; only packages in cmd may", pkg, i)
			}
		}
	}
}

// uses lists names that a package must not use from another.
var uses = []struct {
	who, of string
	names   []string
	why     string
	except  []string
}{
	{
		"sim/...", "time", []string{"Now", "Since", "Until", "After", "AfterFunc", "Sleep", "Tick", "NewTicker", "NewTimer"},
		"the clock of a run is virtual; with the wall clock, a seed would not be reproducible", simOutside,
	},
	{
		// The last bit of these functions can differ between processors. sim/plan/random.go has its own versions.
		"sim/...", "math", []string{"Log", "Log1p", "Log2", "Log10", "Exp", "Exp2", "Expm1", "Pow", "Sin", "Cos", "FMA"},
		"a seed must lead to the same run on every processor", nil,
	},
	{"sim/...", "sync", []string{"Pool"}, "what a pool returns depends on the garbage collector", nil},
	{"sim/...", "os", []string{"Getenv", "LookupEnv", "Environ", "Hostname", "Getpid"}, "a run must depend only on its seed, not on the machine", simOutside},
	{
		"effects", "time", []string{"Now", "Since", "Until", "After", "AfterFunc", "Sleep", "Tick", "NewTicker", "NewTimer"},
		"effects must use the clock in Options.Now, because the simulator runs it in virtual time", nil,
	},
	{
		"effects/archiver", "time", []string{"Now", "Since", "Until", "After", "AfterFunc", "Sleep", "Tick", "NewTicker", "NewTimer"},
		"it must use the clock of its ports, because the simulator runs it in virtual time", nil,
	},
	{
		"effects/...", module + "states", []string{"New", "Machine", "Decision", "Diagram"},
		"effects uses only the types of states; all decisions are made in states", nil,
	},
	{
		"agent", "time", []string{"Now", "Since", "Sleep", "After", "Tick"},
		"the only timer of the agent is in Run; the time of a turn is in its observation", nil,
	},
	{
		program + "/...", "github.com/aws/aws-sdk-go-v2/service/ec2", []string{"Client"},
		"a type that refers to the client makes go install link all its calls: see effects/awsclient/calls.go", nil,
	},
}

const program = "cmd/etcd-appliance"

// oneWay lists what only a few files of the program may use, by the end of an expression.
var oneWay = []struct {
	names []string
	files []string // or their directories
	why   string
}{
	{
		[]string{"clientv3.New", "etcdv2.New", "etcdv3.New", "etcdclient.New", "clusterview.New", "clusterview.NewClient"},
		// The last two connect as an application does.
		[]string{"internal/cluster/clients.go", "internal/instance/ports.go", "internal/access/install.go", "internal/diagnose/drill/client.go"},
		"a command gets its clients from its Cluster",
	},
	{
		[]string{"relay.Observer", ".Relay", ".Through", "c.Unreachable", "call.Unreachable", "Cluster.Unreachable"},
		[]string{"internal/cluster", "internal/command", "internal/relay"},
		"only the Cluster knows whether there is a route: use cluster.Ask",
	},
	{
		[]string{"effects.CheckHealth", "effects.ReadUpgrade", "etcd.Status", "Etcd.Status", ".KnownMembers"}, nil,
		"only effects/clusterview probes servers",
	},
}

func TestArchitecture_CommandsHaveOneWayToTheirCluster(t *testing.T) {
	eachFile(t, func(pkg, file string, tree *ast.File) {
		if !covers(program+"/...", pkg) || strings.HasSuffix(file, "_test.go") {
			return
		}
		name := strings.TrimPrefix(path.Join(pkg, filepath.Base(file)), program+"/")
		for n := range ast.Preorder(tree) {
			switch n := n.(type) {
			case *ast.SelectorExpr:
				checkOneWay(t, name, types.ExprString(n))
			case *ast.BinaryExpr:
				if lastName(n.X) == "NotHere" && path.Dir(name) != "internal/command" {
					t.Errorf("%s: %s: declare the place in the command's Spec", name, types.ExprString(n))
				}
			case *ast.TypeSpec:
				if _, isStruct := n.Type.(*ast.StructType); isStruct && slices.Contains([]string{"View", "Look", "Seen"}, n.Name.Name) {
					t.Errorf("%s declares %s: add what is missing to clusterview.View", name, n.Name.Name)
				}
			}
		}
	})
}

func checkOneWay(t *testing.T, file, expression string) {
	t.Helper()
	for _, rule := range oneWay {
		isNamed := slices.ContainsFunc(rule.names, func(name string) bool { return strings.HasSuffix(expression, name) })
		if isNamed && !slices.Contains(rule.files, file) && !slices.Contains(rule.files, path.Dir(file)) {
			t.Errorf("%s uses %s: %s", file, expression, rule.why)
		}
	}
}

func TestArchitecture_UsesNoForbiddenNames(t *testing.T) {
	eachFile(t, func(pkg, file string, tree *ast.File) {
		for _, rule := range uses {
			if strings.HasSuffix(file, "_test.go") || !covers(rule.who, pkg) || slices.ContainsFunc(rule.except, func(e string) bool { return covers(e, pkg) }) {
				continue
			}
			as := importedAs(tree, rule.of)
			ast.Inspect(tree, func(n ast.Node) bool {
				s, ok := n.(*ast.SelectorExpr)
				if !ok {
					return true
				}
				if x, ok := s.X.(*ast.Ident); ok && as != "" && x.Name == as && slices.Contains(rule.names, s.Sel.Name) {
					t.Errorf("%s uses %s.%s: %s", file, as, s.Sel.Name, rule.why)
				}
				return true
			})
		}
	})
}

// A capability that a fake may lack is skipped by every seed, in silence.
func TestArchitecture_PortsHaveNoOptionalCapability(t *testing.T) {
	byPackage := map[string][]*ast.File{}
	eachFile(t, func(pkg, file string, tree *ast.File) {
		if !strings.HasSuffix(file, "_test.go") {
			byPackage[pkg] = append(byPackage[pkg], tree)
		}
	})
	for _, pkg := range []string{"effects", "effects/archive", "effects/archiver"} {
		interfaces, functions := declaredPorts(byPackage[pkg])
		if len(interfaces) == 0 {
			t.Errorf("%s has no ports", pkg)
		}
		for _, tree := range byPackage[pkg] {
			for n := range ast.Preorder(tree) {
				switch n := n.(type) {
				case *ast.TypeAssertExpr:
					if _, isLiteral := n.Type.(*ast.InterfaceType); isLiteral || interfaces[lastName(n.Type)] {
						t.Errorf("%s: %s: add the method to the port", pkg, types.ExprString(n))
					}
				case *ast.BinaryExpr:
					if functions[lastName(n.X)] && lastName(n.Y) == "nil" {
						t.Errorf("%s: %s: every caller must provide the function", pkg, types.ExprString(n))
					}
				}
			}
		}
	}
}

// declaredPorts returns the names of all interfaces, and of the functions in the structs Options and Ports.
func declaredPorts(files []*ast.File) (interfaces, functions map[string]bool) {
	interfaces = map[string]bool{}
	functions = map[string]bool{}
	for _, tree := range files {
		for n := range ast.Preorder(tree) {
			spec, isType := n.(*ast.TypeSpec)
			if !isType {
				continue
			}
			if _, is := spec.Type.(*ast.InterfaceType); is {
				interfaces[spec.Name.Name] = true
			}
			ports, isStruct := spec.Type.(*ast.StructType)
			if !isStruct || spec.Name.Name != "Options" && spec.Name.Name != "Ports" {
				continue
			}
			for _, field := range ports.Fields.List {
				if _, is := field.Type.(*ast.FuncType); is {
					functions[field.Names[0].Name] = true
				}
			}
		}
	}
	return interfaces, functions
}

// lastName returns c for a.b.c.
func lastName(e ast.Expr) string {
	text := types.ExprString(e)
	return text[strings.LastIndex(text, ".")+1:]
}

// The top-level directories are fixed, so that everything is easy to find.
func TestArchitecture_TopLevelIsFixed(t *testing.T) {
	want := []string{
		"agent", "states", "effects", "sim", "cmd", "docs",
		"Dockerfile", "go.mod", "go.sum", "Makefile", "README.md", "LICENSE", "CHANGELOG.md", "CONTRIBUTING.md", "SECURITY.md",
	}
	ignored, err := os.ReadFile(filepath.Join(root, ".gitignore"))
	if err != nil {
		t.Fatal(err)
	}
	entries, err := os.ReadDir(root)
	if err != nil {
		t.Fatal(err)
	}
	var have []string
	for _, e := range entries {
		name := e.Name()
		have = append(have, name)
		left := slices.ContainsFunc(strings.Fields(string(ignored)), func(pattern string) bool {
			match, _ := path.Match(strings.Trim(pattern, "/"), name)
			return match
		})
		if !slices.Contains(want, name) && !strings.HasPrefix(name, ".") && !left {
			t.Errorf("%s: do not add files or directories at the top level; move it into an existing directory", name)
		}
	}
	for _, name := range want {
		if !slices.Contains(have, name) {
			t.Errorf("%s is missing", name)
		}
	}
}

// layers lists the areas of the program, the lowest first (cmd/README.md). An area imports only lower
// layers. The daemon and the commands are in one layer, so what they share has one place.
var layers = [][]string{
	{"ui", "status"},
	{"relay"},
	{"cluster"},
	{"command"},
	{"instance", "stack", "members", "data", "access", "diagnose"},
	{"apply"},
}

func layerOf(area string) int {
	return slices.IndexFunc(layers, func(areas []string) bool { return slices.Contains(areas, area) })
}

func TestArchitecture_ImportsRunOneWay(t *testing.T) {
	const internal = "cmd/etcd-appliance/internal/"
	for pkg, imports := range packages(t, false) {
		below, isInternal := strings.CutPrefix(pkg, internal)
		if !isInternal {
			continue
		}
		area, _, _ := strings.Cut(below, "/")
		if layerOf(area) < 0 {
			t.Errorf("%s is in no area: move it into one of cmd/README.md", pkg)
		}
		for _, i := range imports {
			other, isInternal := strings.CutPrefix(i, module+internal)
			otherArea, _, _ := strings.Cut(other, "/")
			if isInternal && otherArea != area && layerOf(otherArea) >= layerOf(area) {
				t.Errorf("%s imports %s: move what both need into a lower layer", below, other)
			}
		}
	}
}

// covers reports whether a pattern matches a package: "x/..." matches x and all packages below it, "..." matches all packages.
func covers(pattern, pkg string) bool {
	prefix, all := strings.CutSuffix(pattern, "...")
	if !all {
		return pkg == pattern
	}
	return strings.HasPrefix(pkg+"/", prefix)
}

// packages returns the imports of each package of this module, by directory. If tests is set, it returns the imports of the tests instead.
func packages(t *testing.T, tests bool) map[string][]string {
	t.Helper()
	all := map[string][]string{}
	eachFile(t, func(pkg, file string, tree *ast.File) {
		if strings.HasSuffix(file, "_test.go") != tests {
			return
		}
		all[pkg] = append(all[pkg], "")[:len(all[pkg])] // add the package even if it imports nothing
		for _, i := range tree.Imports {
			imported, _ := strconv.Unquote(i.Path.Value)
			all[pkg] = append(all[pkg], imported)
		}
	})
	return all
}

// eachFile calls f for every Go file of this module, on all platforms. It skips directories with their own go.mod.
func eachFile(t *testing.T, f func(pkg, file string, tree *ast.File)) {
	t.Helper()
	err := filepath.WalkDir(root, func(file string, e fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if e.IsDir() {
			name := e.Name()
			_, other := os.Stat(filepath.Join(file, "go.mod"))
			if file != root && (strings.HasPrefix(name, ".") || name == "testdata" || name == "bin" || other == nil) {
				return filepath.SkipDir
			}
			return nil
		}
		if !strings.HasSuffix(file, ".go") {
			return nil
		}
		tree, err := parser.ParseFile(token.NewFileSet(), file, nil, parser.SkipObjectResolution)
		if err != nil {
			return err
		}
		pkg, err := filepath.Rel(root, filepath.Dir(file))
		f(filepath.ToSlash(pkg), file, tree)
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// importedAs returns the name under which a file imports a package, or an empty string if it does not import it.
func importedAs(tree *ast.File, of string) string {
	for _, i := range tree.Imports {
		if imported, _ := strconv.Unquote(i.Path.Value); imported == of {
			if i.Name != nil {
				return i.Name.Name
			}
			return path.Base(of)
		}
	}
	return ""
}

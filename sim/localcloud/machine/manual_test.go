package machine_test

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/ec2"

	"github.com/etcd-appliance/etcd-appliance/sim/internal/transcript"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/iamtest"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/machine"
)

const manual = "../../../docs/"

// tours are the pages with console blocks. Those of a tour share a cluster, in the reader's order.
var tours = map[string][]string{
	"new":   {"get-started.md", "clients.md", "operations.md"},
	"older": {"upgrading.md", "backups.md", "recovery.md"},
}

// unprinted are flags that create gets besides the page's. They save building a release, and
// waiting for caches that this cloud does not have.
func unprinted() string {
	return " --release " + release + " --env ETCD_APPLIANCE_DNS_TTL=2s --env ETCD_APPLIANCE_DNS_PROPAGATION=0s"
}

// reader types the commands of the manual, and knows only the names that their output has shown.
type reader struct {
	user
	names transcript.Names
	app   *machine.Machine
}

// preparations are the directions of a block that make something happen before its commands.
var preparations = map[string]func(*reader, *testing.T){
	"with etcd 3.6": func(r *reader, t *testing.T) {
		r.types(t, "", 0, "prod is ready", "create prod --yes --email you@example.org --etcd-version 3.6 --set OnQuorumLoss=wait"+unprinted())
		cloud.ConfirmSubscriptions()
		for _, pair := range []string{"/app/config v1", "/app/users/ana admin", "/app/users/ben reader"} {
			r.types(t, "", 0, "OK", "etcdctl --stack prod --yes put "+pair)
		}
	},
	"on a new host": (*reader).installs,
	"after a mistake": func(r *reader, t *testing.T) {
		r.types(t, "", 0, "\n2\n", "etcdctl --stack prod --yes del --prefix /app/users/")
	},
	"after a bad write": func(r *reader, t *testing.T) {
		r.types(t, "", 0, "OK", "etcdctl --stack prod --yes put /app/config broken")
	},
	"after losing two":   func(r *reader, t *testing.T) { r.loses(t, 2) },
	"after losing all":   func(r *reader, t *testing.T) { r.loses(t, 3) },
	"after writing back": (*reader).writesBack,
}

// These directions say how the commands of a block are run.
const (
	fails    = "exit 1"
	repeated = "repeated" // the text tells the reader to repeat the command until it shows this
	last     = "last"     // after all pages of the tour
)

// TestManual types the console blocks of the manual on booted machines, and compares what they
// show. With MANUAL=rewrite, it writes the output into the pages instead.
func TestManual(t *testing.T) {
	long(t)
	for name, pages := range tours {
		t.Run(name, func(t *testing.T) {
			if alone(t) { // each has a cluster named prod
				r := reader{user: user{laptopOf(t, &cluster{name: "prod", stopWatching: func() {}})}, names: transcript.Names{}}
				r.caller = "admin@you"
				cloud.Record()
				r.follows(t, pages, false)
				r.follows(t, pages, true)
				iamtest.Allows(t, "the operator", operatorPolicy(t, "prod"), cloud.TakeRequests(r.caller), "logs:GetLogEvents", "ssm:SendCommand")
			}
		})
	}
}

// Without this, a page could show an output that no test has seen.
func TestPages_HaveOnlyBlocksOfTours(t *testing.T) {
	pages, _ := filepath.Glob(manual + "*.md") // the patterns are not malformed
	deeper, _ := filepath.Glob(manual + "*/*.md")
	toured := slices.Concat(tours["new"], tours["older"])
	for _, page := range slices.Concat(pages, deeper, []string{manual + "../README.md"}) {
		blocks := transcript.Parse(readPage(t, page))
		if isToured := slices.Contains(toured, strings.TrimPrefix(page, manual)); isToured != (len(blocks) > 0) {
			t.Errorf("%s has %d console blocks: a page must have some if, and only if, it is in a tour", page, len(blocks))
		}
		for _, b := range blocks {
			for _, d := range b.Directions {
				if preparations[d] == nil && !slices.Contains([]string{fails, repeated, last}, d) {
					t.Errorf("%s: unknown direction %q", page, d)
				}
			}
		}
	}
}

func readPage(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func (r *reader) follows(t *testing.T, pages []string, atEnd bool) {
	for _, page := range pages {
		text := readPage(t, manual+page)
		blocks := transcript.Parse(text)
		for _, b := range blocks {
			if slices.Contains(b.Directions, last) == atEnd {
				r.followsBlock(t, b)
			}
			if os.Getenv("MANUAL") == "rewrite" {
				check(os.WriteFile(manual+page, []byte(transcript.Render(text, blocks)), 0o644))
			}
		}
	}
}

// followsBlock replaces the steps of a block with those of this run.
func (r *reader) followsBlock(t *testing.T, b transcript.Block) {
	for _, d := range b.Directions {
		if prepare := preparations[d]; prepare != nil {
			prepare(r, t)
		}
	}
	for i, step := range b.Steps {
		command, err := r.names.Fill(step.Command)
		if err != nil {
			t.Fatalf("%s: %v", step.Command, err)
		}
		var screen, shown []string
		var failed, matches bool
		for deadline := time.Now().Add(patience); ; time.Sleep(2 * time.Second) {
			screen, failed = r.enters(t, step, command)
			shown, matches = r.names.Match(step.Output, screen)
			if matches || !slices.Contains(b.Directions, repeated) || time.Now().After(deadline) {
				break
			}
		}
		t.Logf("%s %s\n%s", step.Prompt, command, strings.Join(screen, "\n"))
		if !matches {
			t.Errorf("the page shows another output:\n%s", strings.Join(step.Output, "\n"))
			shown = screen
		}
		b.Steps[i].Command, b.Steps[i].Output = command, shown
		if failed != slices.Contains(b.Directions, fails) {
			t.Fatalf("has failed: %t, but the directions are %q", failed, b.Directions)
		}
	}
}

// enters runs a command line in a shell, on the laptop or on the application's host.
func (r *reader) enters(t *testing.T, step transcript.Step, line string) (screen []string, failed bool) {
	ctx, cancel := context.WithTimeout(t.Context(), 3*patience)
	defer cancel()
	if step.Prompt != "$" {
		out, err := r.app.Run(ctx, fmt.Sprintf("(%s) 2>&1", line))
		return step.Screen(out), err != nil
	}
	if strings.HasPrefix(line, "etcd-appliance create") && strings.Contains(line, "--email") { // create without it reuses them
		line += unprinted()
	}
	inNetwork, program := r.program[:len(r.program)-1], r.program[len(r.program)-1]
	cmd := r.command(ctx)
	shell := exec.CommandContext(ctx, inNetwork[0], slices.Concat(inNetwork[1:], []string{"bash", "-c", line})...)
	shell.Dir, shell.Env = cmd.Dir, append(cmd.Env, "PATH="+filepath.Dir(program)+":"+os.Getenv("PATH"))
	shell.Stdin = strings.NewReader(step.Input())
	out, err := shell.CombinedOutput()
	cloud.ConfirmSubscriptions() // as the first page tells the reader
	return step.Screen(ownManual.ReplaceAllString(string(out), "/blob/main/")), err != nil
}

// ownManual matches the version in a link, which differs in every build.
var ownManual = regexp.MustCompile(`/blob/[^/]+/`)

// installs follows the two blocks that put the program on the application's host. They show no output,
// because the link is too long for a page.
func (r *reader) installs(t *testing.T) {
	blocks := regexp.MustCompile("(?m)^```sh TestManual\n(.*)\n").FindAllStringSubmatch(readPage(t, manual+"clients.md"), -1)
	if len(blocks) != 2 {
		t.Fatalf("clients.md has %d blocks for the installation, want 2", len(blocks))
	}
	link, failed := r.enters(t, transcript.Step{Prompt: "$"}, blocks[0][1])
	if failed || len(link) != 1 {
		t.Fatalf("%s: %q", blocks[0][1], link)
	}
	r.app = launchHost(t, "app", strings.Replace(blocks[1][1], "LINK", link[0], 1))
}

// loses terminates members. Beside a survivor they lose power first, or they would leave the cluster.
func (u user) loses(t *testing.T, count int) (lost []string) {
	members, _ := u.awaits(t, allHealthy)
	u.awaitArchive(t)
	for _, m := range members[:count] {
		lost = append(lost, m.Instance)
		if count < len(members) {
			cloud.Machine(m.Instance).PowerCut()
		}
	}
	if _, err := ec2.NewFromConfig(cloud.AWS(region)).TerminateInstances(t.Context(), &ec2.TerminateInstancesInput{InstanceIds: lost}); err != nil {
		t.Fatal(err)
	}
	return lost
}

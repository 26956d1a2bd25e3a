package etcdctl

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/ui"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/config"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// TestMain also is a process that has a key in a temporary directory, or a lock.
func TestMain(m *testing.M) {
	if os.Getenv("HOLD_A_KEY") != "" {
		dir, _, _ := tempDir()
		os.WriteFile(filepath.Join(dir, "root.key"), nil, 0o600)
		for ; ; time.Sleep(50 * time.Millisecond) {
			fmt.Println(dir)
		}
	}
	if url := os.Getenv("HOLD_A_LOCK"); url != "" {
		line, _ := parse("lock L --ttl 600")
		Run(context.Background(), &ui.Terminal{Out: os.Stdout}, &config.Config{EtcdDir: os.Args[1]}, []string{url}, line)
		return
	}
	os.Exit(m.Run())
}

func eventually(t *testing.T, what string, holds func() bool) {
	t.Helper()
	for deadline := time.Now().Add(time.Minute); !holds(); time.Sleep(50 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("never: " + what)
		}
	}
}

func TestTempDir_IsRemovedHoweverTheProcessEnds(t *testing.T) {
	for _, signal := range []syscall.Signal{syscall.SIGPIPE, syscall.SIGQUIT, syscall.SIGTERM, syscall.SIGKILL} {
		holder := exec.Command(os.Args[0])
		holder.Env, holder.SysProcAttr = append(os.Environ(), "HOLD_A_KEY=1", "TMPDIR="+t.TempDir()), &syscall.SysProcAttr{Setpgid: true}
		out, err := holder.StdoutPipe()
		if err := errors.Join(err, holder.Start()); err != nil {
			t.Fatal(err)
		}
		dir, _ := bufio.NewReader(out).ReadString('\n')
		if _, err := os.Stat(strings.TrimSpace(dir) + "/root.key"); err != nil {
			t.Error(err)
		}
		if signal == syscall.SIGPIPE {
			out.Close()
		} else {
			syscall.Kill(-holder.Process.Pid, signal) // its group, as a terminal does
		}
		holder.Wait()
		eventually(t, "removed after "+signal.String(), func() bool {
			_, err := os.Stat(strings.TrimSpace(dir))
			return errors.Is(err, os.ErrNotExist)
		})
	}
}

func released(t *testing.T) *config.Config {
	return &config.Config{EtcdDir: filepath.Dir(filepath.Dir(rigtest.Server(t, "3.7")))}
}

var (
	listedVerb = regexp.MustCompile(`(?m)^([a-z-]+)\t`)
	listedFlag = regexp.MustCompile(`(?m)^  +(?:-(\w), )?--([a-z-]+)( \w+)?  `)
)

func TestVerbs_AreThoseOfEtcdctl(t *testing.T) {
	t.Parallel()
	program := Program(released(t))
	ask := func(words ...string) string {
		out, err := exec.Command(program, words...).Output()
		if err != nil {
			t.Fatal(words, err)
		}
		return string(out)
	}
	flagsIn := func(help string) (flags []string) {
		own, _, _ := strings.Cut(help, "Global Flags:")
		for _, m := range listedFlag.FindAllStringSubmatch(own, -1) {
			if m[2] != "help" {
				flags = append(flags, strings.TrimSuffix(m[2]+"/"+m[1], "/")+map[bool]string{true: "="}[m[3] != ""])
			}
		}
		return flags
	}
	var real []string
	var walk func(path ...string)
	walk = func(path ...string) {
		for _, m := range listedVerb.FindAllStringSubmatch(ask(slices.Concat([]string{"__complete"}, path, []string{""})...), -1) {
			words := append(slices.Clone(path), m[1])
			help := ask(append(words, "--help")...)
			if m[1] == "options" { // its help lists the global flags
				help = ""
			}
			real = append(real, fmt.Sprint(strings.Join(words, " "), flagsIn(help)))
			if m[1] != "help" { // it completes the names of the others
				walk(words...)
			}
		}
	}
	walk()
	real = append(real, fmt.Sprint(flagsIn(ask("options"))))
	ours := []string{fmt.Sprint(strings.Fields(globalFlags))}
	for _, v := range verbs {
		ours = append(ours, fmt.Sprint(v.name, strings.Fields(v.flags)))
	}
	slices.Sort(real)
	slices.Sort(ours)
	if !slices.Equal(ours, real) {
		t.Errorf("the table has\n%s\nand etcdctl\n%s", strings.Join(ours, "\n"), strings.Join(real, "\n"))
	}
}

// server is a real etcd.
type server struct {
	*testing.T
	settings *config.Config
	url      string
}

func freeURL(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	return "http://" + l.Addr().String()
}

func startServer(t *testing.T) *server {
	s, peer := &server{t, released(t), freeURL(t)}, freeURL(t)
	etcd := exec.Command(rigtest.Server(t, "3.7"), "--data-dir", t.TempDir(), "--unsafe-no-fsync", "--listen-client-urls", s.url, "--advertise-client-urls", s.url,
		"--listen-peer-urls", peer, "--initial-advertise-peer-urls", peer, "--initial-cluster", "default="+peer)
	if err := etcd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { etcd.Process.Kill(); etcd.Wait() })
	eventually(t, "etcd serves", func() bool {
		_, err := s.run(t.Context(), "", "get a", s.url)
		return err == nil
	})
	return s
}

func (s *server) run(ctx context.Context, input, text string, endpoints ...string) (string, error) {
	line, err := Parse(strings.Fields(text), os.Getenv)
	if err != nil {
		return "", err
	}
	var out, log strings.Builder
	if err := Run(ctx, &ui.Terminal{In: strings.NewReader(input), Out: &out, Err: &log}, s.settings, endpoints, line); err != nil {
		return out.String(), fmt.Errorf("%w: %s", err, &log)
	}
	return out.String(), nil
}

func (s *server) prints(input, text, want string, endpoints ...string) {
	s.Helper()
	if out, err := s.run(s.Context(), input, text, endpoints...); err != nil || !regexp.MustCompile(want).MatchString(out) {
		s.Errorf("%s: %q, %v", text, out, err)
	}
}

func TestRun_DoesWhatTheLineSays(t *testing.T) {
	s, down, file := startServer(t), freeURL(t), t.TempDir()+"/saved.db"
	t.Setenv("ETCDCTL_ENDPOINTS", down)
	t.Setenv("ETCDCTL_WRITE_OUT", "simple")
	s.prints("piped", "put a", "OK", s.url)
	s.prints("", "pu b -- -1", "OK", s.url)
	s.prints("", "--limit 1 -w json get a --from-key", `"value":"cGlwZWQ="}],"more":true`, s.url)
	s.prints("value(\"b\") = \"-1\"\n\nput c 1\n\n\n", "txn", "SUCCESS", s.url)
	s.prints("", "--endpoints "+s.url+" get c", "c\n1\n", down)
	s.prints("", "--hex snapshot save "+file, "saved", down, s.url, down)
	if info, err := os.Stat(file); err != nil || info.Size() == 0 {
		t.Error(err)
	}
	s.prints("", "lock --ttl 5 L -- echo -n held", "^held$", s.url)

	ctx, interrupt := context.WithCancel(t.Context())
	line, err := Parse([]string{"lock", "L", "--ttl", "600"}, os.Getenv)
	if err != nil {
		t.Fatal(err)
	}
	printed, out := io.Pipe()
	ended := make(chan error)
	go func() {
		ended <- out.CloseWithError(Run(ctx, &ui.Terminal{In: strings.NewReader(""), Out: out, Err: io.Discard}, s.settings, []string{s.url}, line))
	}()
	// The key exists before etcdctl knows that it has the lock, and an interrupt in between leaves it.
	if key, _ := bufio.NewReader(printed).ReadString('\n'); !strings.HasPrefix(key, "L/") {
		t.Errorf("it prints %q", key)
	}
	go io.Copy(io.Discard, printed)
	interrupt()
	<-ended
	s.prints("", "get L/ --prefix", "^$", s.url)
}

func TestRun_EndsEtcdctlWhenItIsKilled(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	holder := exec.Command(os.Args[0], s.settings.EtcdDir)
	holder.Env = append(os.Environ(), "HOLD_A_LOCK="+s.url)
	out, err := holder.StdoutPipe()
	if err := errors.Join(err, holder.Start()); err != nil {
		t.Fatal(err)
	}
	if key, _ := bufio.NewReader(out).ReadString('\n'); !strings.HasPrefix(key, "L/") {
		t.Errorf("it prints %q", key)
	}
	holder.Process.Kill()
	defer holder.Wait() // which closes the pipe
	eventually(t, "the lock is released", func() bool {
		out, err := s.run(t.Context(), "", "get L/ --prefix", s.url)
		return err == nil && out == ""
	})
}

// TestVerbs_ThatReadChangeNothing compares the server's state before and after each.
func TestVerbs_ThatReadChangeNothing(t *testing.T) {
	t.Parallel()
	s := startServer(t)
	state := func() (all string) {
		for _, text := range []string{"get a --from-key -w fields", "lease list", "user list", "role list", "auth status", "alarm list", "member list"} {
			out, err := s.run(t.Context(), "", text, s.url)
			all += fmt.Sprint(out, err)
		}
		return all
	}
	for _, text := range []string{"put a 1", "user add a --no-password", "role add a"} {
		s.prints("", text, ".", s.url)
	}
	before := state()
	args := map[string]string{"get": "a", "user get": "a", "role get": "a", "lease timetolive": "1", "snapshot save": t.TempDir() + "/f", "completion": "bash"}
	for _, v := range verbs {
		if l := mustParse(t, v.name+" "+args[v.name]); !l.Changes() && !l.IsEndless() && v.name != "downgrade validate" { // that needs a cluster version
			s.prints("", v.name+" "+args[v.name], "", s.url)
		}
	}
	if after := state(); after != before {
		t.Errorf("before:\n%s\nafter:\n%s", before, after)
	}
}

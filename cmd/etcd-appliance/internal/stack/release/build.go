package release

import (
	"archive/tar"
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"runtime/debug"
	"strings"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/stack/templates"
	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
	"github.com/etcd-appliance/etcd-appliance/effects/datadir"
)

const (
	module      = "github.com/etcd-appliance/etcd-appliance"
	mainPackage = "./cmd/etcd-appliance"
)

// Minors are the versions of etcd in a release. 3.5 lets a group join an existing cluster.
var Minors = []string{"3.5", "3.6", "3.7"}

// Source is the code from which this program was built.
type Source struct {
	Version  string
	checkout string // empty: Go downloads the version
}

// described matches the commit in a pseudo-version, and in the output of git describe.
var described = regexp.MustCompile(`(?:^|-g?)([0-9a-f]{7,40})$`)

// OwnSource finds the source of this program, which calls itself version.
func OwnSource(version string) (*Source, error) {
	const hint = "name a release with --release, or install this program with go install " + module + "/cmd/etcd-appliance@latest"
	if _, err := exec.LookPath("go"); err != nil {
		return nil, cli.WithHint(errors.New("building the release needs Go, which is not on PATH"), "install Go, or name a release with --release")
	}
	if info, ok := debug.ReadBuildInfo(); ok && info.Main.Sum != "" {
		return &Source{Version: info.Main.Version}, nil
	}
	if program, err := os.Executable(); err == nil { // make build writes bin/etcd-appliance
		dir := filepath.Dir(filepath.Dir(program))
		if text, _ := os.ReadFile(filepath.Join(dir, "go.mod")); bytes.HasPrefix(text, []byte("module "+module+"\n")) {
			return &Source{Version: version, checkout: dir}, nil
		}
	}
	if !regexp.MustCompile(`^v\d+\.\d+\.\d+$`).MatchString(version) && !described.MatchString(version) {
		return nil, cli.WithHint(fmt.Errorf("the source of this program, version %s, is unknown", version), hint)
	}
	return &Source{Version: version}, nil
}

// program is a file of the release. etcd's programs have separate modules, because their
// dependencies conflict.
type program struct{ file, module, main string }

func programs() []program {
	list := []program{
		{daemonFile, "", mainPackage},
		{"opt/etcd/bin/etcdctl", "/cmd/etcdctl", "."},
		{"opt/etcd/bin/etcdutl", "/cmd/etcdutl", "go.etcd.io/etcd/etcdutl/v3"},
	}
	for _, minor := range Minors {
		list = append(list, program{"opt/etcd/" + minor + "/etcd", "/cmd/etcd/" + minor, "."})
	}
	return list
}

// Platform is a target of the Go compiler.
type Platform struct{ OS, Arch string }

// Build builds a release for Linux. Its checksum depends only on the source, the architecture and
// the version of Go that has built this program.
func (s *Source) Build(ctx context.Context, arch string, progress func(line string)) (*Archive, error) {
	work, remove, err := datadir.Scratch("")
	if err != nil {
		return nil, err
	}
	defer remove()
	tool, tree := toolchain{work, Platform{"linux", arch}}, filepath.Join(work, "tree")
	if err := s.compile(ctx, tool, programs(), tree, progress); err != nil {
		return nil, cli.WithHint(err, "run the command again, or name a release with --release")
	}
	if err := writeUnit(tree); err != nil {
		return nil, err
	}
	return store(func(to io.Writer) error { return Pack(to, "etcd-appliance", os.DirFS(tree)) })
}

// BuildPublished builds the checkout in the working directory into tree, an absolute path. For
// Linux, that is what [Source.Build] packs, and the local cloud. Other systems run only the
// commands for operators.
func BuildPublished(ctx context.Context, version string, platform Platform, tree string) error {
	s, tool := &Source{Version: version, checkout: "."}, toolchain{platform: platform}
	progress := func(line string) { fmt.Fprintln(os.Stderr, "build", line) }
	if platform.OS != "linux" {
		return s.compile(ctx, tool, []program{{"etcd-appliance", "", mainPackage}}, tree, progress)
	}
	all := append(programs(), program{"usr/bin/etcd-appliance-dev", "", "./cmd/dev"})
	if err := s.compile(ctx, tool, all, tree, progress); err != nil {
		return err
	}
	return writeUnit(tree)
}

// compile builds programs into a tree.
func (s *Source) compile(ctx context.Context, tool toolchain, list []program, tree string, progress func(line string)) (err error) {
	revision := s.Version
	if m := described.FindStringSubmatch(revision); m != nil && !strings.HasPrefix(revision, "v0.0.0-") {
		revision = m[1]
	}
	revisions := []string{revision}
	for i, p := range list {
		stop := report(progress, fmt.Sprintf("%d/%d %s", i+1, len(list), p.file))
		dir := s.checkout + p.module
		if s.checkout == "" {
			var commit string
			if dir, commit, err = tool.download(ctx, module+p.module, revisions); i == 0 && commit != "" {
				revisions = append(revisions, commit)
			}
		}
		args := []string{"build", "-o", filepath.Join(tree, p.file), "-ldflags=-s -w"}
		if p.main == mainPackage {
			args[len(args)-1] += " -X " + module + "/docs.stamped=" + s.Version
		}
		if p.module == "" {
			args = append(args, "-tags=grpcnotrace")
		}
		if err == nil {
			_, err = tool.run(ctx, dir, append(args, p.main)...)
		}
		if stop(); err != nil {
			return fmt.Errorf("build %s: %w", p.file, err)
		}
	}
	return nil
}

// report shows a step, and repeats it with its duration until stop is called: one program can take minutes.
func report(progress func(line string), step string) (stop func()) {
	progress(step)
	begun, ticks, stopped := time.Now(), time.NewTicker(15*time.Second), make(chan struct{})
	go func() {
		for {
			select {
			case <-stopped:
				return
			case <-ticks.C:
				progress(fmt.Sprintf("%s: %s", step, time.Since(begun).Round(time.Second)))
			}
		}
	}()
	return func() { ticks.Stop(); stopped <- struct{}{} }
}

func writeUnit(tree string) error {
	unit := filepath.Join(tree, unitFile)
	if err := os.MkdirAll(filepath.Dir(unit), 0o755); err != nil { //nolint:gosec // the deb and the rpm keep the modes
		return err
	}
	return os.WriteFile(unit, []byte(templates.Unit(templates.Values{})), 0o644) //nolint:gosec // likewise
}

type toolchain struct {
	work     string // a directory outside any module, for downloads
	platform Platform
}

// download returns the directory of a module at the first of some revisions that it has, and its commit
// if that is known. make tag gives all modules the same version, because not every proxy names commits.
func (t toolchain) download(ctx context.Context, path string, revisions []string) (dir, commit string, err error) {
	out, err := t.run(ctx, t.work, "mod", "download", "-json", path+"@"+revisions[0])
	var found struct {
		Dir, Version, Error string
		Origin              struct{ Hash string }
	}
	if json.Unmarshal(out, &found) == nil && found.Error != "" {
		err = errors.New(found.Error)
	}
	if err != nil && len(revisions) > 1 {
		return t.download(ctx, path, revisions[1:])
	}
	if m := described.FindStringSubmatch(found.Version); m != nil {
		commit = m[1]
	}
	return found.Dir, cmp.Or(found.Origin.Hash, commit), err
}

// run overrides every setting of Go that changes a program.
func (t toolchain) run(ctx context.Context, dir string, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, "go", args...)
	cmd.Dir = dir
	cmd.Env = append(cmd.Environ(), "GOOS="+t.platform.OS, "GOARCH="+t.platform.Arch, "GOAMD64=v1", "GOARM64=v8.0",
		"CGO_ENABLED=0", "GOWORK=off", "GOFLAGS=-trimpath -buildvcs=false", "GOEXPERIMENT=", "GOFIPS140=off")
	if name := regexp.MustCompile(`^go\d+\.\d+\.\d+$`).FindString(runtime.Version()); name != "" {
		cmd.Env = append(cmd.Env, "GOTOOLCHAIN="+name)
	}
	var stderr bytes.Buffer
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("go %s: %w: %s", args[0], err, bytes.TrimSpace(stderr.Bytes()))
	}
	return out, err
}

// Pack writes a tree below the directory top, without the times, owners and modes of this machine.
func Pack(to io.Writer, top string, tree fs.FS) error {
	packed := gzip.NewWriter(to)
	files := tar.NewWriter(packed)
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		header := &tar.Header{Name: top + "/" + name, Mode: 0o755, ModTime: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
		if entry.IsDir() {
			header.Name += "/"
			return files.WriteHeader(header)
		}
		content, err := fs.ReadFile(tree, name)
		header.Size = int64(len(content))
		if !isProgram(name) {
			header.Mode = 0o644
		}
		if err = cmp.Or(err, files.WriteHeader(header)); err == nil {
			_, err = files.Write(content)
		}
		return err
	})
	return errors.Join(err, files.Close(), packed.Close())
}

// isProgram judges a file by its place in a release, because a laptop's file system may lack modes.
func isProgram(name string) bool {
	return name == "etcd-appliance" || strings.HasPrefix(name, "usr/bin/") || strings.HasPrefix(name, "opt/")
}

// Package etcdproc supervises the etcd process of this instance.
//
// etcd must outlive the daemon: it runs in its own process group, writes to a file and never to a pipe, and the next daemon adopts it. So the daemon may
// crash, be killed or be replaced at any moment, while etcd keeps serving.
//
// Under systemd this needs KillMode=process, or systemd stops etcd together with the daemon.
package etcdproc

import (
	"cmp"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/rs/zerolog"
	"golang.org/x/sys/unix"

	"github.com/etcd-appliance/etcd-appliance/effects/hostmemory"
	"github.com/etcd-appliance/etcd-appliance/effects/tlsfiles"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Options are the settings of a supervisor. ServerDir, DataDir, StateDir and the ports are required.
type Options struct {
	ServerDir string // the servers: <ServerDir>/<minor>/etcd
	DataDir   string // etcd's --data-dir
	StateDir  string // for etcd.pid.json and etcd.log

	ClientPort, PeerPort int
	HTTPPort             int            // 0: none
	Anywhere             bool           // listen on all addresses, since no interface has the address of the member
	SnapshotCount        int            // etcd's --snapshot-count; 5000 when 0
	ExtraArgs            []string       // appended to the flags of the supervisor
	ArgsFrom             string         // where the operator has set them, such as the line of a file
	Clients, Peers       tlsfiles.Files // for TLS with clients and with peers; empty: no TLS. Peers always need certificates
	ClientCertAuth       bool           // clients need certificates too
	HasAuthority         bool           // the certificates come from the CA key
	PassEnv              bool           // pass ETCD_* variables to etcd, except those that its flags set

	Listens map[string]string // addresses at which the daemon itself listens, by the name of their setting

	// Grace is the time between SIGTERM and SIGKILL; 40 s if 0. etcd may need about 20 s: it drains its client connections and transfers its
	// leadership for up to 7 s each (etcd embed/etcd.go Close, TransferLeadership).
	Grace time.Duration

	Log  zerolog.Logger
	Wake func()           // called in its own goroutine when the process starts or ends; may block
	Now  func() time.Time // time.Now when nil

	kept     []string       // what the operator had set when etcd last served, if it does not start with what is set now
	memory   int64          // the machine's memory in bytes; 0 if unknown
	retrying bool           // the last start has failed
	version  states.Version // of the server that is started, if its flags depend on the patch
}

const (
	defaultGrace         = 40 * time.Second
	defaultSnapshotCount = 5000
)

func (o *Options) complete() error {
	for _, dir := range []*string{&o.ServerDir, &o.DataDir, &o.StateDir} {
		if *dir == "" {
			return errors.New("etcdproc: ServerDir, DataDir and StateDir are required")
		}
		abs, err := filepath.Abs(*dir)
		if err != nil {
			return fmt.Errorf("etcdproc: %w", err)
		}
		*dir = abs
	}
	if o.ClientPort <= 0 || o.PeerPort <= 0 {
		return errors.New("etcdproc: ClientPort and PeerPort are required")
	}
	if o.SnapshotCount == 0 {
		o.SnapshotCount = defaultSnapshotCount
	}
	if o.Grace == 0 {
		o.Grace = defaultGrace
	}
	if o.Wake == nil {
		o.Wake = func() {}
	}
	if o.Now == nil {
		o.Now = time.Now
	}
	return nil
}

// certificates returns the reason why etcd could not start with its certificates as they are now, for example while they are renewed.
func (o *Options) certificates() error {
	for _, half := range []struct {
		files  tlsfiles.Files
		trusts bool
	}{{o.Clients, o.ClientCertAuth}, {o.Peers, true}} {
		if half.files.Cert == "" {
			continue
		}
		if err := half.files.Ready(half.trusts); err != nil {
			return fmt.Errorf("waiting for its certificates: %w", err)
		}
	}
	return nil
}

// Supervisor starts, watches and stops one etcd. Its methods may be called from any goroutine.
type Supervisor struct {
	o      Options
	tail   *tail
	closed chan struct{}

	control sync.Mutex // one start, stop or end at a time
	live    *live      // nil when no etcd runs
	served  []string   // the settings of the operator with which etcd last served; nil if not known
	failed  string     // how etcd ended when it ran with others

	releases Releases

	mu      sync.Mutex // held for moments only, so that Inspect never waits for a fork or a disk
	proc    states.Process
	refused string // why etcd does not start with the settings of the operator

	rejected states.Rejection
	denied   *[]states.Denial
	starved  states.Starvation
}

// live is a running etcd.
type live struct {
	id       procID
	settings []string    // of the operator; nil if not known
	killed   bool        // after the grace period
	stopping bool        // it was asked to stop
	kill     *time.Timer // while it is stopping, or must stop by itself
	starved  bool        // the daemon has killed the server for thrashing
	kills    int64       // see [hostmemory.Memory.Kills]; when it started
	ended    chan struct{}
}

// New returns a supervisor, which has adopted the etcd that runs on this data directory, if there is one.
func New(o Options) (*Supervisor, error) {
	if err := o.complete(); err != nil {
		return nil, err
	}
	s := &Supervisor{o: o, tail: newTail(filepath.Join(o.StateDir, "etcd.log"), o.Log), closed: make(chan struct{})}
	s.proc.Running = states.No
	s.tail.least = o.leastCopied()
	s.tail.removed = func() { go s.expectEnd() }
	s.tail.denied = func(user string) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.denied = withDenial(s.denied, user, o.Now())
	}
	s.tail.rejected = func(from, why string) {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.rejected = states.Rejection{At: o.Now(), From: from, Why: why}
	}
	s.control.Lock()
	defer s.control.Unlock()
	s.loadServed()
	if _, err := s.adopt(); err != nil {
		return nil, err
	}
	if s.live != nil {
		go s.tryNew(s.Inspect().Minor)
	}
	go s.tail.follow(s.closed)
	return s, nil
}

// Close stops watching. etcd keeps running, and another supervisor can adopt it.
func (s *Supervisor) Close() error {
	s.control.Lock()
	defer s.control.Unlock()
	if s.isClosed() {
		return nil
	}
	close(s.closed)
	if s.live != nil && s.live.kill != nil {
		s.live.kill.Stop()
	}
	return nil
}

func (s *Supervisor) isClosed() bool {
	select {
	case <-s.closed:
		return true
	default:
		return false
	}
}

// Inspect returns the state of the process, from memory.
func (s *Supervisor) Inspect() states.Process {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.proc
	p.Refused, p.Rejected, p.Starved, p.Denied = s.refused, s.rejected, s.starved, s.denied
	return p
}

// Settle resets the count of exits in a row: the running server has been healthy for a while.
func (s *Supervisor) Settle() { s.update(func(p *states.Process) { p.Exits = 0 }) }

// Start starts the server. It is an error if one runs already. One that another daemon has left running is adopted.
func (s *Supervisor) Start(start states.StartEtcd) error {
	s.control.Lock()
	defer s.control.Unlock()
	if s.isClosed() {
		return errors.New("etcdproc: closed")
	}
	if s.live != nil {
		return fmt.Errorf("etcd runs already, process %d", s.live.id.PID)
	}
	if found, err := s.adopt(); err != nil || found {
		return errors.Join(err, errors.New("did not start etcd: one may be running on the data directory"))
	}
	if err := s.o.certificates(); err != nil && start.Encryption.HasCertificates() {
		s.update(func(p *states.Process) { p.Detail = err.Error() })
		return err // not counted as an exit: nothing is wrong with the server or its data
	}
	cmd, settings, err := s.launch(start)
	if err != nil {
		s.noteUnstarted(start.Minor, err)
		return err
	}
	l := &live{id: procID{PID: cmd.Process.Pid}, settings: settings}
	l.id.Start, _, err = startTicks(l.id.PID) // the entry exists: only the Wait below reaps the process
	if err != nil {
		s.o.Log.Error().Err(err).Msg("cannot read when etcd started: it will be neither stopped nor adopted")
	}
	s.writePID(pidFile{procID: l.id, Minor: start.Minor.String(), Exe: cmd.Path, LogOffset: s.tail.runStart(), Settings: settings})
	s.begin(l, start.Minor, cmd.Args, s.o.Now())
	go func() {
		_ = cmd.Wait()
		s.ended(l, endOf(cmd.ProcessState))
	}()
	return nil
}

// Stop asks the server to stop, and kills it after Grace. It returns at once, and does nothing if no server runs.
func (s *Supervisor) Stop() error {
	s.control.Lock()
	defer s.control.Unlock()
	l := s.live
	if l == nil || l.stopping || s.isClosed() {
		return nil
	}
	if err := l.id.signal(unix.SIGTERM); err != nil {
		return fmt.Errorf("cannot stop etcd: %w", err)
	}
	if s.Inspect().Exits == 0 { // else it may not have served yet
		s.keep(l.settings)
	}
	l.stopping = true
	if l.kill != nil {
		l.kill.Stop()
	}
	l.kill = time.AfterFunc(s.o.Grace, func() { s.killLate(l) })
	s.update(func(p *states.Process) { p.Stopping = true })
	return nil
}

// expectEnd kills a server that has said that its member was removed, if it has not ended after Grace. 3.0 stops serving then, but its process waits for ever
// if it was not ready yet (3.0.17 etcdmain/etcd.go startEtcd). 3.1.16 sometimes does the same.
func (s *Supervisor) expectEnd() {
	s.control.Lock()
	defer s.control.Unlock()
	if l := s.live; l != nil && l.kill == nil && !s.isClosed() && s.tail.lastOutput().removed != "" { // else it was the server before this one
		l.kill = time.AfterFunc(s.o.Grace, func() { s.killLate(l) })
	}
}

func (s *Supervisor) killLate(l *live) {
	s.control.Lock()
	defer s.control.Unlock()
	if s.live != l || s.isClosed() {
		return
	}
	s.o.Log.Warn().Int("pid", l.id.PID).Dur("grace", s.o.Grace).Msg("etcd did not stop in time, killing it")
	l.killed = true
	if err := l.id.signal(unix.SIGKILL); err != nil {
		s.o.Log.Error().Err(err).Int("pid", l.id.PID).Msg("cannot kill etcd")
	}
}

// begin stores that an etcd runs. It is called with control held, as are noteUnstarted and adopt.
func (s *Supervisor) begin(l *live, minor states.MinorVersion, args []string, started time.Time) {
	s.live, l.kills, l.ended = l, hostmemory.Read().Kills, make(chan struct{})
	clients := ""
	if len(args) > 0 {
		clients = cmp.Or(valueOf("listen-client-urls", args), "http://localhost:2379") // etcd's default
	}
	s.update(func(p *states.Process) {
		*p = states.Process{Running: states.Yes, PID: l.id.PID, Minor: minor, Started: started, Exits: p.Exits, Quota: quotaOf(args), Clients: clients}
		p.HTTP = valueOf("listen-client-http-urls", args)
	})
	go s.watchMemory(l)
	go s.o.Wake()
}

func (s *Supervisor) noteUnstarted(minor states.MinorVersion, err error) {
	s.update(func(p *states.Process) {
		*p = states.Process{Running: states.No, Minor: minor, Exited: s.o.Now(), Reason: states.ExitUnstarted, Exits: p.Exits + 1, Detail: err.Error()}
	})
	go s.o.Wake()
}

// ended stores that an etcd has ended and was reaped, so that its locks on the data are free.
func (s *Supervisor) ended(l *live, e end) {
	s.control.Lock()
	defer s.control.Unlock()
	if s.isClosed() {
		return // it belongs to the next supervisor
	}
	if l.kill != nil {
		l.kill.Stop()
	}
	s.live = nil
	close(l.ended)
	s.tail.drain()
	out := s.tail.lastOutput()
	reason, detail := classify(e, l.stopping, out)
	isStarved := reason != states.ExitRemoved && reason != states.ExitStopped && l.ranOutOfMemory(e, out)
	if isStarved { // whatever code was running then, its data is not at fault
		reason, detail = states.ExitCrash, "out of memory, "+e.String()
	}
	s.removePID()
	if e.known && e.signal == 0 && !isStarved && (reason == states.ExitCrash || reason == states.ExitRefused) && s.served != nil && !slices.Equal(l.settings, s.served) {
		s.failed = detail
	}
	s.update(func(p *states.Process) {
		now := s.o.Now()
		exits := p.Exits + 1
		switch {
		case reason == states.ExitStopped:
			exits = 0
		case isStarved: // clients cause it, and a longer pause would only keep the quorum away
			exits, s.starved = 1, s.starved.Again(now)
		}
		*p = states.Process{Running: states.No, Minor: p.Minor, Started: p.Started, Exited: now, Reason: reason, Exits: exits, Detail: detail}
		p.Killed = l.killed || e.signal == unix.SIGKILL
	})
	s.o.Log.Info().Int("pid", l.id.PID).Str("detail", detail).Msg("etcd ended")
	go s.o.Wake()
}

func (s *Supervisor) update(change func(*states.Process)) {
	s.mu.Lock()
	defer s.mu.Unlock()
	change(&s.proc)
}

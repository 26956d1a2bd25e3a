package world

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/rs/zerolog"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcd-appliance/etcd-appliance/agent/operation"
	"github.com/etcd-appliance/etcd-appliance/effects"
	"github.com/etcd-appliance/etcd-appliance/sim/etcdfake"
	"github.com/etcd-appliance/etcd-appliance/sim/internal/ledger"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// Order is what an operator types, and how he answers.
type Order struct {
	Recover, Revert bool                     // else restore --cluster
	Request         operation.RestoreRequest // recover uses only Yes, and revert the time
	Backup          *etcdfake.Backup         // the file to restore; nil if there is none
	Thinks          time.Duration            // at each prompt, before the answer yes
	Abandons        bool                     // --abandon-unreachable
	Careful         bool                     // the answer to a plan with a warning is no
}

// Errand is one run of the real code of a command, on an instance. Faults strike its calls like those
// of a daemon.
type Errand struct {
	*Order
	Node    *Node
	Begun   time.Duration
	Plan    *operation.Plan // nil until it is shown
	Applied bool            // the claim of that plan may have been written
	// Replaces is the cluster that had served last then, and Head the last write in the plan's data.
	Replaces *etcdfake.Cluster
	Head     ledger.Write
	// GivesUp are the instances whose writes the operator has agreed to lose.
	GivesUp []string

	Done bool
	Err  error

	process *Daemon // has no agent
	stop    func()
	ended   func(*Errand)
}

// ErrKilled is the error of an errand that has ended in the middle.
var ErrKilled = errors.New("the command was killed")

// OperatorChecks are [Checks] that look at operators' commands too.
type OperatorChecks interface {
	// Planned is called when a plan is shown.
	Planned(e *Errand)
	// Applied is called when the plan has replaced a claim.
	Applied(e *Errand, old *states.ClaimRecord)
	// Reverting is called with the keys that a revert overwrites, and the revision that it has announced.
	Reverting(e *Errand, announced int64, keys []*mvccpb.KeyValue)
}

// Begin starts a command on an instance. It calls ended, which may be nil, when the command has ended.
func (w *World) Begin(n *Node, o *Order, ended func(*Errand)) *Errand {
	e := &Errand{Order: o, Node: n, Begun: w.Now, ended: ended}
	w.errands, w.History.Operated = append(w.errands, e), true
	w.Trace.Node(n, "the operator runs "+o.String())
	w.Note(o.String())
	e.launch(func(ctx context.Context) error {
		if o.Revert {
			return e.revert(ctx)
		}
		if o.Recover {
			_, err := operation.Recover(ctx, e.ports(), o.Request.Yes)
			return err
		}
		request := o.Request
		if o.Backup != nil {
			request.Backup, request.BackupID = e.openBackup, o.Backup.String()
		}
		_, err := operation.Restore(ctx, e.ports(), request)
		return err
	})
	return e
}

func (e *Errand) launch(run func(context.Context) error) {
	e.process = &Daemon{Node: e.Node, errand: e}
	e.process.beside = &beside{daemon: e.process}
	e.stop = e.process.beside.start(func(ctx context.Context) { e.end(run(ctx)) })
}

// At makes the order one for a moment, some time ago.
func (o *Order) At(w *World, ago time.Duration) {
	o.Request.Target.Time = w.Time().Add(-ago)
	o.Request.At = o.Request.Target.Time.Format(time.TimeOnly)
}

// GoesBack reports whether the order asks for older data than the newest.
func (o *Order) GoesBack() bool {
	return o.Backup != nil || o.Request.Kept || !o.Request.Target.Time.IsZero()
}

// LastReplaced returns the cluster whose data the instance has last kept because it was replaced; 0 if there is none.
func (n *Node) LastReplaced() (cluster uint64) {
	list, _ := n.Etcd.ListAside() // the fake has no error
	for _, a := range list {
		if a.Kept && a.Replaced {
			cluster = a.Cluster
		}
	}
	return cluster
}

func (o *Order) String() string {
	line := "restore --cluster"
	switch q := &o.Request; {
	case o.Revert:
		return "revert --yes --at " + q.At + " --until now"
	case o.Recover:
		line = "recover"
	case o.Backup != nil:
		line += " FILE"
	case q.Kept:
		line += " --kept"
	case q.At != "":
		line += " --at " + q.At
	}
	if o.Request.Again {
		line += " --again"
	}
	if o.Request.Yes {
		line += " --yes"
	}
	return line
}

// Interrupt is Ctrl-C.
func (e *Errand) Interrupt() { e.stop() }

// Kill ends the command in the middle of what it does.
func (e *Errand) Kill() {
	if !e.Done {
		e.abort()
		e.end(ErrKilled)
	}
}

func (e *Errand) abort() {
	e.process.Life++
	e.process.unpause()
	e.process.beside.kill()
}

func (e *Errand) end(err error) {
	w := e.Node.World
	if e.Done {
		return
	}
	if e.Done, e.Err = true, err; e.Node.stager == e {
		e.Node.stager = nil
	}
	text := "the command has ended"
	if err != nil {
		text = "the command has failed: " + strings.ReplaceAll(err.Error(), "\n", "; ")
	}
	if e.Node.Number == 0 { // an external machine
		w.Trace.Say("", "%s", text)
	} else {
		w.Trace.Node(e.Node, text)
	}
	if e.ended != nil {
		w.At(0, func() { e.ended(e) })
	}
}

// Errands returns the commands that have not ended.
func (w *World) Errands() (list []*Errand) {
	for _, e := range w.errands {
		if !e.Done {
			list = append(list, e)
		}
	}
	return list
}

// killErrands ends the commands on an instance that stops.
func (n *Node) killErrands() {
	for _, e := range n.World.Errands() {
		if e.Node == n {
			e.Kill()
		}
	}
}

func (e *Errand) ports() operation.Ports {
	n, w, b := e.Node, e.Node.World, e.process.beside
	o := effects.Options{
		Route53: w.Cloud.Route53(n.ID), HostedZone: zoneName, ClusterName: GroupName, PeerPort: peerPort, Now: w.Time, Log: zerolog.Nop(),
	}
	if w.Plan.Claim == "s3" {
		o.S3, o.Bucket = w.Cloud.S3(n.ID), bucket
	}
	var regions effects.Options
	if n.setRegions(&regions); regions.Regions == nil {
		regions.Regions = []effects.Region{{EC2: w.Cloud.EC2(n.ID), AutoScaling: w.Cloud.AutoScaling(n.ID)}}
	}
	p := operation.Ports{
		Name: GroupName, PeerPort: peerPort, PeerTLS: n.Etcd.Key != "",
		Claim: &errandClaim{errand: e, store: effects.New(o)}, Regions: regions.Regions, AllRegions: true, AbandonSilent: e.Abandons,
		Etcd: errandEtcd{n.client(w.Time), n}, Peers: n.Etcd.Peers(), ClientURL: n.clientURL, Copies: n.askCopies,
		Host: errandHost{e}, Person: errandPerson{e}, Clock: besideClock{b, n.Clock.now(w)}, Parallel: oneByOne,
	}
	if w.Plan.Archive > 0 {
		p.Archive = b.store()
	}
	return p
}

// clientURL returns the URL with which programs on this instance reach the member at an address.
func (n *Node) clientURL(address string) string {
	if n.Etcd.Key != "" {
		return "https://" + address + ":2379"
	}
	return "http://" + address + ":2379"
}

// errandClaim implements [operation.Claim].
type errandClaim struct {
	errand *Errand
	store  *effects.Effects
	seen   states.ClaimRecord
}

// claimLatency lets other things happen between two requests of a command.
const claimLatency = 200 * time.Millisecond

func (c *errandClaim) ReadClaim(context.Context) (states.Claim, error) {
	c.errand.process.beside.wait(claimLatency)
	claim, err := c.store.ReadClaim(context.Background())
	c.seen = claim.Record
	return claim, err
}

func (c *errandClaim) ReplaceClaim(_ context.Context, r states.ClaimRecord) (err error) {
	e, w := c.errand, c.errand.Node.World
	e.process.beside.wait(claimLatency)
	if r.Token == c.seen.Token { // an approval
		w.History.Approvals[r.Token] = true
		return c.store.ReplaceClaim(context.Background(), r)
	}
	e.Replaces, e.Head, e.GivesUp = w.Served(), w.stagedHead(r.Token), e.givenUp()
	defer func() { // also if the command is killed after its request
		if errors.Is(err, effects.ErrChanged) {
			return
		}
		e.Applied, w.History.Plans[r.Token] = true, e
		if r.Restore.Review {
			w.askApproval(r.Token)
		}
		for _, id := range r.Replaced {
			w.History.Replaced[id], w.History.Confirmed[id] = true, true
		}
	}()
	err = c.store.ReplaceClaim(context.Background(), r)
	if checks, ok := w.Checks.(OperatorChecks); ok && err == nil {
		checks.Applied(e, &c.seen)
	}
	return err
}

// givenUp returns the members that the plan names as unknown, and with --abandon-unreachable the
// instances that the command cannot reach.
func (e *Errand) givenUp() []string {
	ids := slices.Clone(e.Plan.Unknown)
	for _, n := range e.Node.World.Nodes {
		if e.Abandons && (!n.On || e.Node.Etcd.IsCutFrom(n.Etcd)) {
			ids = append(ids, n.ID)
		}
	}
	return ids
}

// stagedHead returns the last write in the data that is staged for the cluster with a token.
func (w *World) stagedHead(token string) ledger.Write {
	for _, n := range w.Nodes {
		if staged := n.staged[token]; staged != nil {
			return ledger.Parse(staged.data.Keys[etcdfake.LedgerKey].Text)
		}
	}
	return 0
}

// errandEtcd implements [operation.Etcd].
type errandEtcd struct {
	effects.Etcd
	node *Node
}

// Data asks on the peer port, where the fake has its hashes.
func (c errandEtcd) Data(ctx context.Context, endpoint string, revision int64) (effects.EtcdData, error) {
	_, address, _ := strings.Cut(strings.TrimSuffix(endpoint, ":2379"), "://")
	return c.node.Etcd.Peers().Data(ctx, address, revision)
}

// errandPerson implements [operation.Person].
type errandPerson struct{ *Errand }

func (errandPerson) Say(string)                    {}
func (errandPerson) Progress(string, int64, int64) {}
func (errandPerson) Inspect(states.ClaimMember)    {}

func (p errandPerson) Show(plan *operation.Plan) {
	p.Plan = plan
	if checks, ok := p.Node.World.Checks.(OperatorChecks); ok {
		checks.Planned(p.Errand)
	}
}

func (p errandPerson) Confirm(ctx context.Context, _ string) bool {
	besideClock{beside: p.process.beside}.Sleep(ctx, p.Thinks)
	return !stopped(ctx) && !(p.Careful && p.Plan != nil && p.Plan.NeedsPerson)
}

package fault

import (
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/internal/defaultstack"
	"github.com/etcd-appliance/etcd-appliance/sim/plan"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// longQuiet is the part of the runs in which the cluster must not change for a day: that shows what happens once an hour.
const longQuiet = 1.0 / 500

// defaultStack is the part of the runs whose group matches the CloudFormation template.
const defaultStack = 0.56

// Draw draws the plan of a seed, in its tier.
func Draw(seed uint64) plan.Plan { return DrawIn(plan.TierOf(seed), seed) }

// DrawIn draws the plan of a seed in any tier.
func DrawIn(tier plan.Tier, seed uint64) plan.Plan {
	if tier == plan.Guarantees {
		return drawGuarantees(seed)
	}
	p := drawAny(seed)
	p.Tier = tier
	tampers := func(r plan.Rate) bool { return byName[r.Kind].tampers }
	switch {
	case tier == plan.Accidents:
		p.Rates = slices.DeleteFunc(p.Rates, tampers)
	case tier == plan.Tampering && !slices.ContainsFunc(p.Rates, tampers):
		p.Rates = append(p.Rates, drawTampering(seed))
	}
	if p.Makes(ZoneIsolated) && plan.NewRandom(seed, "hours").Chance(5*longRun) {
		p.Chaos = plan.Span(3 * time.Hour)
	}
	return p
}

// drawTampering draws the rate of one class that tampers, so that a run is likely to have it.
func drawTampering(seed uint64) plan.Rate {
	s := plan.NewRandom(seed, "tampering")
	all := slices.DeleteFunc(slices.Clone(classes), func(c class) bool { return !c.tampers || c.needs != nil })
	r := all[s.Below(len(all))].drawRate(s)
	r.Every = min(r.Every, plan.Span(5*time.Minute))
	return r
}

// drawScaleInWaits draws what AWS does not document.
func drawScaleInWaits(seed uint64) bool { return plan.NewRandom(seed, "scale-in waits").Chance(0.5) }

// drawAny draws a plan without a tier.
func drawAny(seed uint64) plan.Plan {
	chance := func(name string, p float64) bool { return plan.NewRandom(seed, name).Chance(p) }
	s := plan.NewRandom(seed, "plan")
	p := plan.Plan{
		Seed:  seed,
		Nodes: []int{1, 3, 3, 3, 5}[s.Below(5)],
		Chaos: plan.Span(s.Between(10*time.Minute, 40*time.Minute)),
		Quiet: plan.Span(20 * time.Minute),
		Claim: []string{"route53", "s3"}[s.Below(2)], // of the runs without the default stack
		Loss:  states.HaltOnTotalLoss,
	}
	if chance("a day", longQuiet) {
		p.Quiet = plan.Span(24 * time.Hour)
	}
	p.Hook = s.Chance(0.5)
	if s.Chance(0.3) {
		p.Newer = plan.Span(s.Between(time.Minute, time.Duration(p.Chaos)))
		p.InPlace = chance("in place", 0.5)
	}
	p.Old = chance("old", 0.03)
	if chance("replace", 0.3) {
		p.Replace = plan.Span(5 * time.Minute) // few faults last longer
	}
	if p.Nodes > 1 && chance("regions", 0.1) {
		p.Regions = 2
		p.Routed = chance("routed", 0.3)
	}
	if !p.Old && chance("archive", 0.25) { // restored data needs 3.1
		p.Loss = states.RestoreOnTotalLoss      // the default then
		p.Archive = plan.Span(15 * time.Second) // every write of clients, which come every 2 s, would need an object of its own with a shorter one
	}
	if !p.Old && chance("default stack", defaultStack) {
		p.UseDefaultStack()
	}
	if !p.Old && chance("recover", 0.3) {
		p.Recover = plan.Span(5 * time.Minute)
		if p.Stack {
			p.Recover = plan.Span(defaultstack.RecoverAfter)
		}
	}
	if chance("drain", 0.3) { // a load balancer's deregistration delay is 300 s by default
		p.Drain = plan.Span(plan.NewRandom(seed, "how long to drain").Rate(float64(time.Second), float64(5*time.Minute)))
	}
	p.ScaleInWaits = drawScaleInWaits(seed)
	if chance("latency", 0.5) {
		p.Latency = plan.Span(plan.NewRandom(seed, "how much latency").Between(20*time.Millisecond, 300*time.Millisecond))
	}
	p.Answers = drawAnswers(seed)
	p.Long = p.Newer > 0 && !p.Old && chance("long", 0.4)
	if p.Nodes > 1 && !p.Old && p.Regions < 2 && chance("rekey", 0.15) {
		p.Rekey = plan.Span(plan.NewRandom(seed, "when to rekey").Between(time.Minute, time.Duration(p.Chaos)))
	}
	if p.Stack && p.Regions < 2 && p.Rekey == 0 && chance("migration", 0.1) {
		drawMigration(&p)
	}
	p.Mode = []plan.Mode{plan.Swarm, plan.Swarm, plan.Swarm, plan.Swarm, plan.Swarm, plan.Swarm, plan.Swarm, plan.Storm, plan.Single, plan.Calm}[s.Below(10)]
	p.Rates = drawRates(seed, p.Mode)
	if p.Archive == 0 && slices.ContainsFunc(p.Rates, func(r plan.Rate) bool { return r.Kind == AllEnd }) && chance("loss", 0.7) {
		p.Loss = states.NewOnTotalLoss
	}
	return p
}

// drawAnswers draws how Auto Scaling behaves. No simulated instance is protected from scale-in.
func drawAnswers(seed uint64) awsfake.Answers {
	s := plan.NewRandom(seed, "answers")
	return awsfake.Answers{
		Unhealthy:      []awsfake.Unhealthy{awsfake.InTurn, awsfake.Together, awsfake.Immediately}[s.Below(3)],
		ChecksLaunches: s.Chance(0.5), RefreshesNewest: s.Chance(0.5), RationsMarks: s.Chance(0.3),
	}
}

// drawMigration lets the group join an existing cluster. Some operators finish only after the last fault.
func drawMigration(p *plan.Plan) {
	s := plan.NewRandom(p.Seed, "which migration")
	p.External = []int{1, 2, 3, 3, 3, 5}[s.Below(6)]
	p.Finish = min(p.Chaos, plan.Span(s.Between(time.Minute, time.Duration(p.Chaos)*5/4)))
	if s.Chance(0.3) {
		p.Cancel = plan.Span(s.Between(30*time.Second, time.Duration(p.Finish)))
	}
}

// drawRates draws which classes a run has, and how often they strike. Each class draws from its own random numbers, so that a new one does
// not change what the others do under a seed.
func drawRates(seed uint64, mode plan.Mode) (rates []plan.Rate) {
	factor := map[plan.Mode]float64{plan.Swarm: 1, plan.Storm: 2}[mode]
	var single plan.Kind
	most := uint64(0)
	for i := range classes {
		c := &classes[i]
		s := plan.NewRandom(seed, "plan/"+c.name.String())
		lot := s.Next()
		made := s.Chance(c.share * factor)
		r := c.drawRate(s)
		if made {
			rates = append(rates, r)
		}
		if c.share > 0 && c.share < 1 && lot >= most {
			single = c.name
			most = lot
		}
	}
	if mode == plan.Single {
		return only(seed, single)
	}
	return rates
}

// only are the rates of one class, and of those that it needs.
func only(seed uint64, k plan.Kind) (rates []plan.Rate) {
	for _, made := range append([]plan.Kind{k}, byName[k].needs...) {
		rates = append(rates, byName[made].drawRate(plan.NewRandom(seed, "plan/"+made.String()+"/alone")))
	}
	return rates
}

// Alone is the plan of a seed with faults of one class only. It takes less time than a drawn plan.
func Alone(seed uint64, k plan.Kind) plan.Plan {
	p := drawAny(seed)
	p.Chaos /= 2
	p.Newer /= 2
	p.Rekey /= 2
	p.Finish, p.Cancel = p.Finish/2, p.Cancel/2
	p.Quiet = plan.Span(5 * time.Minute)
	p.Mode = plan.Single
	p.Rates = only(seed, k)
	return p
}

// drawRate draws how often the class strikes, and how long its faults last. Both span orders of magnitude.
func (c *class) drawRate(s *plan.Random) plan.Rate {
	r := plan.Rate{Kind: c.name}
	if x := s.Rate(c.rate.low, c.rate.high); c.at&atCalls != 0 {
		r.Chance = x
	} else {
		r.Every = plan.Span(x * float64(time.Second))
	}
	if c.most > 0 {
		r.Most = plan.Span(s.Rate(float64(max(c.least, min(time.Second, c.most))), float64(c.most)))
	}
	return r
}

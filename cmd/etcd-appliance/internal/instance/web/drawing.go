package web

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/etcd-appliance/etcd-appliance/cmd/etcd-appliance/internal/status"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// The boxes have fixed places, and the arrows come from the transition table of the daemon. All edges to Leaving are one arrow from the frame around
// the other states, as in Harel's statecharts: six single arrows would cross all others.

type point struct{ X, Y float64 }

const (
	boxWidth, boxHeight = 150, 36
	apart               = 7 // half the distance between the two arrows of a pair of states
)

// places has the centre of each box. A test fails if a state is missing.
var places = map[states.State]point{
	states.Discovering:         {195, 56},
	states.Bootstrapping:       {100, 138},
	states.Joining:             {290, 138},
	states.Running:             {195, 220},
	states.LeadingHousekeeping: {100, 302},
	states.Upgrading:           {290, 302},
	states.Leaving:             {195, 408},
}

// detours has the paths of the arrows that would otherwise cross a box.
var detours = map[[2]states.State]string{
	{states.Upgrading, states.Discovering}: "M365,302 Q384,302 384,282 V76 Q384,56 364,56 H270",
}

// picture returns the states and edges as SVG elements for the frame on the page. The script finds the current state and the edges of the last
// transition by data-state and data-edge.
func picture() string {
	var b strings.Builder
	arrow := func(id, path, title string) {
		fmt.Fprintf(&b, "<path class=\"way\" data-edge=\"%s\" d=\"%s\"><title>%s</title></path>\n", id, path, title)
	}
	events := map[string][]string{} // events of each arrow
	for _, e := range states.Edges() {
		events[status.EdgeID(e)] = append(events[status.EdgeID(e)], string(e.On))
	}
	toLeaving := status.EdgeID(states.Edge{To: states.Leaving})
	leaving := strings.Join(slices.Compact(events[toLeaving]), ", ")
	arrow(toLeaving, "M195,338 V389", "any state to "+states.Leaving.Activity()+": "+leaving)
	fmt.Fprintf(&b, "<text class=\"word\" x=\"204\" y=\"368\">%s</text>\n", leaving)
	for _, e := range states.Edges() {
		if on := events[status.EdgeID(e)]; e.To != states.Leaving && on[0] == string(e.On) { // one arrow for each pair of states
			arrow(status.EdgeID(e), route([2]states.State{e.From, e.To}), fmt.Sprintf("%s to %s: %s", e.From.Activity(), e.To.Activity(), strings.Join(on, ", ")))
		}
	}
	for _, s := range states.States() {
		p := places[s]
		fmt.Fprintf(&b, "<g class=\"box\" data-state=\"%s\"><rect x=\"%g\" y=\"%g\" width=\"%d\" height=\"%d\" rx=\"8\"/><text x=\"%g\" y=\"%g\" dy=\".35em\">%s</text></g>\n",
			s, p.X-boxWidth/2, p.Y-boxHeight/2, boxWidth, boxHeight, p.X, p.Y, s.Activity())
	}
	return b.String()
}

// route returns a straight line from box to box. It is shifted to the right, so that the two directions do not overlap.
func route(way [2]states.State) string {
	if path, ok := detours[way]; ok {
		return path
	}
	from, to := places[way[0]], places[way[1]]
	length := math.Hypot(to.X-from.X, to.Y-from.Y)
	along := point{(to.X - from.X) / length, (to.Y - from.Y) / length}
	aside := point{-along.Y * apart, along.X * apart}
	begin := leave(from, aside, along)
	end := leave(to, aside, point{-along.X, -along.Y})
	return fmt.Sprintf("M%.1f,%.1f L%.1f,%.1f", begin.X, begin.Y, end.X, end.Y)
}

// leave returns the point where a line that starts beside the centre of a box crosses its border.
func leave(middle, aside, along point) point {
	far := math.Min(reach(boxWidth/2, aside.X, along.X), reach(boxHeight/2, aside.Y, along.Y))
	return point{middle.X + aside.X + along.X*far, middle.Y + aside.Y + along.Y*far}
}

// reach returns the length of a line, in one dimension, up to half a side from the centre.
func reach(half, begin, step float64) float64 {
	switch {
	case step > 1e-9:
		return (half - begin) / step
	case step < -1e-9:
		return (half + begin) / -step
	default:
		return math.Inf(1)
	}
}

package states

import (
	"slices"
	"strconv"
	"strings"
)

// numberAfter returns the number at an offset from a word; 0 if the word is absent.
func numberAfter(words []string, word string, offset int) int64 {
	i := slices.Index(words, word)
	if i < 0 || i+offset >= len(words) {
		return 0
	}
	n, _ := strconv.ParseInt(words[i+offset], 10, 64)
	return n
}

func (d *goldenCase) users(rest string) error {
	words, a := strings.Fields(rest), &d.o.Access
	_, handled, _ := strings.Cut(rest, "handled ")
	if epoch := ParseEpoch(rest); epoch != a.Epoch {
		a.Epoch, a.Since = epoch, d.o.Now
	}
	a.Cluster, a.At, a.Handled = d.o.Local().ClusterID, d.o.Now, ParseEpoch(handled)
	a.HarmlessFrom, a.HarmlessUntil = numberAfter(words, "harmless", 1), numberAfter(words, "harmless", 2)
	a.NeedsRepair, a.SharesUsers = slices.Contains(words, "repair"), slices.Contains(words, "shared")
	a.Unarchived = strings.Count(rest, "unarchived")
	a.AnchorsLocks = slices.Contains(words, "anchored")
	a.Receipts = nil
	for _, m := range d.o.Cluster.Members {
		if slices.Contains(words, m.Name) {
			a.Receipts = append(a.Receipts, Receipt{Member: m.ID, Epoch: a.Handled})
		}
	}
	return nil
}

func (d *goldenCase) application(rest string) error {
	words := strings.Fields(rest)
	others := slices.DeleteFunc(slices.Clone(d.o.Access.Applications), func(a Application) bool { return a.Name == words[0] })
	d.o.Access.Applications = slices.Concat(others, []Application{{
		Name: words[0], Size: numberAfter(words, "size", 1) << 20, SizeAt: d.o.Now, MaxSize: numberAfter(words, "limit", 1) << 20,
		Written: numberAfter(words, "written", 1) << 20, IsStopped: slices.Contains(words, "stopped"),
	}})
	return nil
}

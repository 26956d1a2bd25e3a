package preflight

import (
	"os"
	"slices"
	"time"

	"github.com/etcd-appliance/etcd-appliance/docs"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// writes is how many are measured, with a pause after each: too few to slow down the server that uses the same disk.
const writes = 50

// writeTimes measures how long a write of a small log takes on the disk of a directory: the median, and what 9 of 10 writes need at most.
func writeTimes(dir string) (median, most time.Duration, err error) {
	file, err := os.CreateTemp(dir, "preflight-")
	if err != nil {
		return 0, 0, err
	}
	defer file.Close()
	if err := os.Remove(file.Name()); err != nil { // now, so that it also ends with a killed process
		return 0, 0, err
	}
	times, block := make([]time.Duration, writes), make([]byte, 2048)
	for i := range times {
		begun := time.Now()
		if _, err := file.Write(block); err != nil {
			return 0, 0, err
		}
		if err := file.Sync(); err != nil {
			return 0, 0, err
		}
		times[i] = time.Since(begun)
		time.Sleep(10 * time.Millisecond)
	}
	slices.Sort(times)
	return times[writes/2], times[writes*9/10], nil
}

func diskCheck(median, most time.Duration, err error) Check {
	what, fix := "disk", "use a faster volume, such as gp3, and nothing else on it: "+docs.Pages+"monitoring.md#find-out-why-it-is-slow"
	switch {
	case err != nil:
		return warn(what, "run this as root", "cannot write to the data directory here: %v", err)
	case most >= states.SlowWrite:
		return warn(what, fix, "a write takes %s, and one in ten %s or more", median.Round(100*time.Microsecond), most.Round(100*time.Microsecond))
	}
	return pass(what, "a write takes %s", median.Round(100*time.Microsecond))
}

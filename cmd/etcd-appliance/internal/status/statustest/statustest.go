// Package statustest has the facts of a daemon for tests of what shows them.
package statustest

import (
	"fmt"
	"time"

	"github.com/etcd-appliance/etcd-appliance/states"
)

// Noon is the time of all facts.
var Noon = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

// Leading returns the facts of an instance whose member is the leader of a healthy cluster of three.
func Leading() *states.Observation {
	minor, version := states.MinorVersion{Major: 3, Minor: 7}, states.Version{Major: 3, Minor: 7, Patch: 3}
	o := &states.Observation{
		Now: Noon, Name: "releaseetcd", Self: states.Self{ID: "i-a", Address: "10.0.0.1"},
		Wanted: minor, Servers: []states.MinorVersion{{Major: 3, Minor: 6}, minor}, Patches: []states.Version{version},
		Disk:    states.Disk{State: states.DiskMember, Joined: true, Free: 14 << 30, Size: 20 << 30},
		Process: states.Process{Running: states.Yes, PID: 42, Minor: minor, Started: Noon.Add(-time.Hour)},
		Group:   states.Group{Known: states.Yes, At: Noon, Desired: 3},
		Claim:   states.Claim{Known: states.Yes, Exists: states.Yes, Record: states.ClaimRecord{State: states.ClaimFormed, ClusterID: 0xc1}},
		Cluster: states.Cluster{
			Known: states.Yes, At: Noon, Asked: Noon, By: 0xa1, ID: 0xc1,
			Upgrade: states.Upgrade{Known: states.Yes, Since: Noon.Add(-time.Hour)},
			Local:   states.Local{Answers: states.Yes, MemberID: 0xa1, ClusterID: 0xc1, Leader: 0xa1, Applied: 1000, Version: version, Database: states.Database{Size: 300 << 20, InUse: 200 << 20, Quota: 2 << 30}, Compacted: Noon.Add(-12 * time.Minute), Defragmented: Noon.Add(-76 * time.Hour)},
		},
		Archive:      states.Archive{Configured: true, Running: true, Revision: 900, Complete: Noon.Add(-4 * time.Second)},
		Verification: states.Verification{Known: true, Time: Noon.Add(-3 * time.Hour), Revision: 800, Received: Noon.Add(-3*time.Hour - time.Minute), Oldest: Noon.AddDate(0, 0, -7)},
		DNS: states.DNS{Configured: true, Known: states.Yes, At: Noon, Zone: "example.org.", Records: []states.Record{
			{Name: "releaseetcd.example.org.", Type: "A", TTL: 60, Values: []string{"10.0.0.1", "10.0.0.2", "10.0.0.3"}},
		}},
	}
	for i, id := range []string{"i-a", "i-b", "i-c"} {
		address := fmt.Sprintf("10.0.0.%d", i+1)
		o.Group.Instances = append(o.Group.Instances, states.Instance{ID: id, Address: address, AvailabilityZone: "eu-central-1" + id[2:], State: states.InstanceRunning, InGroup: true})
		o.Cluster.Members = append(o.Cluster.Members, states.Member{
			ID: uint64(0xa1 + i), Name: id, Address: address, ClientURL: "http://" + address + ":2379",
			Health: states.Yes, Version: version, Applied: 1000 - uint64(i),
		})
		o.Speeds = append(o.Speeds, states.Speed{Member: uint64(0xa1 + i), Over: 5 * time.Minute, Write: 1234 * time.Microsecond, Commit: 6 * time.Millisecond, RoundTrip: 700 * time.Microsecond})
	}
	return o
}

// Following returns the facts of a follower. It checks only its own server.
func Following() *states.Observation {
	o := Leading()
	o.Self = states.Self{ID: "i-b", Address: "10.0.0.2"}
	o.Cluster.Local.MemberID, o.Cluster.By, o.Cluster.Asked, o.DNS = 0xa2, 0xa2, time.Time{}, states.DNS{Configured: true}
	o.Speeds = o.Speeds[1:2]
	for i := range o.Cluster.Members {
		m := &o.Cluster.Members[i]
		m.Health, m.Version, m.Applied = states.Unknown, states.Version{}, 0
	}
	return o
}

// Decisions of a new leader, and of a follower.
var (
	WonLeadership = &states.Decision{
		From: states.Discovering, To: states.LeadingHousekeeping, Path: []states.Event{states.FoundData, states.WonLeadership},
		Because: []string{"has the data of a voter", "etcd is the leader"}, Why: "leader: cluster is healthy",
		Commands: []states.Command{states.RecordJoined{}}, Reports: []states.Report{{Code: states.MemberUnknown, Text: "i-d is not in the group"}},
	}
	Follows = &states.Decision{From: states.Running, To: states.Running, Why: "following the leader"}
)

// LostAfterLeading leaves i-b without a quorum after i-c was terminated. Before, i-b was the leader, and all members were healthy at its last check.
func LostAfterLeading(o *states.Observation) {
	o.Cluster.Known, o.Cluster.Lost, o.Cluster.Asked, o.Cluster.Local.Leader = states.No, Noon, Noon.Add(-time.Minute), 0
	o.Service = states.Service{At: Noon, Stuck: Noon, Leaderless: true, Unserved: Noon}
	for i := range o.Cluster.Members {
		o.Cluster.Members[i].Health, o.Cluster.Members[i].Applied = states.Yes, uint64(100+i)
	}
	o.Group.Instances[2].State, o.Group.Instances[2].InGroup = states.InstanceTerminated, false
}

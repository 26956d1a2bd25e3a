package machine_test

import (
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/machine"
)

// These tests type only what status and a refusal print, and must end with a serving cluster.

func TestDeadAndSilentHost_AreAbandonedDuringZoneOutage(t *testing.T) {
	if !alone(t) {
		return
	}
	s := openRecordedShop(t, "silent")
	majority, _ := s.split(t)
	dead, safe, begun := majority[0], s.archivedWrites(t), time.Now()
	breakAll(t, majority, awsfake.Dead)
	s.followStatus(t, begun)
	impair([]*machine.Machine{dead}) // the other host keeps passing its status check
	command := s.awaitAbandon(t, func() {})

	in, _ := s.Latest().Instance(dead.ID)
	cloud.Do(func(c *awsfake.Cloud) { c.DisruptZone(in.Zone, 3*time.Minute) })
	s.run(t, "", 1, "--abandon-unreachable", "status", s.name)
	s.run(t, "", 0, "reboot", "events", s.name)
	warns(t, s.run(t, "y\n", 0, "is serving", command...), majority)
	if err := s.awaitWrite(t); err != nil {
		t.Fatal(err)
	}
	t.Logf("the client writes again after %s", since(begun))
	s.keeps(t, safe, s.lost(t))
	s.until(t, 3*patience, func(v *clusterview.View) error { return v.Healthy(3) })
}

func TestHostWithUnapprovedData_IsReplacedByThePrintedCommand(t *testing.T) {
	if !alone(t) {
		return
	}
	s := openRecordedShop(t, "unapproved")
	safe := s.archivedWrites(t)
	at := time.Now().UTC().Format(time.RFC3339)
	time.Sleep(2 * time.Second) // the archive has whole seconds
	s.awaitArchive(t)
	out := s.run(t, "y\nn\n", 1, "not approved", "restore", s.name, "--cluster", "--at", at)
	host := cloud.Machine(regexp.MustCompile(`(i-\w+) has the restored data`).FindStringSubmatch(out)[1])
	begun := time.Now()
	if err := cloud.CutPower(host); err != nil {
		t.Fatal(err)
	}
	s.followStatus(t, begun)
	impair([]*machine.Machine{host})
	s.run(t, strings.Repeat("y\n", 3), 0, "", s.awaitAbandon(t, func() {})...)
	if err := s.awaitWrite(t); err != nil {
		t.Fatal(err)
	}
	t.Logf("the client writes again after %s", since(begun))
	s.keeps(t, safe, s.lost(t))
	s.until(t, 3*patience, func(v *clusterview.View) error { return v.Healthy(3) })
}

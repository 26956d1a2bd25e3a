package config

import "testing"

func TestStack_TakesOnlySharedSettingsOfUserData(t *testing.T) {
	t.Setenv("ETCD_APPLIANCE_BUCKET", "another-cluster")
	stack := Stack{"prod", VariablesIn("content: |\r\n  ETCD_APPLIANCE_ARCHIVE=s3://old/a\r\n  ETCD_APPLIANCE_ARCHIVE='s3://new/a'\r\n" +
		"  # ETCD_APPLIANCE_GROUP=x\n  HOSTED_ZONE: \"example.org\"\n  ETCD_APPLIANCE_ETCD_DIR=/theirs\n" +
		"  ETCD_APPLIANCE_AUTHORITY_KEY=alias/new alias/old\n")}
	c, err := stack.Read(newFlagSet())
	if err != nil || c.Archive != "s3://new/a" || c.HostedZone != "example.org" || c.TLS.AuthorityKey != "alias/new alias/old" {
		t.Errorf("lacks a setting of the stack: %+v, %v", c, err)
	}
	if c.Bucket+c.Group != "" || c.EtcdDir == "/theirs" || c.DataDir == "/var/lib/etcd-appliance" {
		t.Errorf("has a setting of another machine or cluster: %+v", c)
	}
}

package lifecycle

import (
	"slices"
	"strings"
	"testing"
)

func TestMergeSettings_EtcdGetsTheTextThatWasTyped(t *testing.T) {
	for _, arg := range []string{
		"--enable-pprof", `--log-rotation-config-json={"maxsize": 100, "compress": true}`,
		`--cors="a"`, `--cors=it's`, `--cors=a\b\`, "--cors=${A} $(b) `c` %d #e", "--feature-gates=A=true,B=false",
	} {
		settings, err := mergeSettings("A=1", nil, []string{arg})
		if err == nil { // a later update keeps it
			settings, err = mergeSettings(settings, []string{"B=2"}, []string{"--max-txn-ops=9"})
		}
		if got, _ := etcdArgsOf(settings); err != nil || checkSettings(settings, "") != nil || !slices.Equal(got, []string{arg, "--max-txn-ops=9"}) {
			t.Errorf("%s: etcd gets %q from %s: %v", arg, got, settings, err)
		}
	}
}

func TestSettings_RefuseWhatWouldNotStayText(t *testing.T) {
	for want, r := range map[string]Request{
		"contain ';'":    {EtcdArgs: []string{"--cors=a;A=b"}},
		`contain '\n'`:   {EtcdArgs: []string{"--cors={\n}"}},
		"contain '“'":    {EtcdArgs: []string{"--cors={“a”: 1}"}},
		"its quotes":     {Env: []string{`A="b`}},
		"has no value":   {Env: []string{"A"}},
		"is set to both": {Env: []string{etcdArgs + "=--a", etcdArgs + "=--b"}},
	} {
		if got, err := mergeSettings("", r.Env, r.EtcdArgs); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %q and %v, want %s", got, err, want)
		}
	}
	for settings, want := range map[string]string{`A="b;C=d`: "continue", `A=b\;C=d`: "continue", "A=1;B=2;A=3": "A twice"} {
		if err := checkSettings(settings, ""); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", settings, err, want)
		}
	}
}

func TestCreate_AcceptsBooleanAndJSONFlags(t *testing.T) {
	d := newDesk(t)
	d.running()
	d.must(d.update(Request{
		Force: true, EtcdArgs: []string{"--enable-pprof", `--log-rotation-config-json={"maxsize": 1}`},
	}))
	d.expect(d.update(Request{EtcdArgs: []string{"--max-txn-ops"}}), "!needs a value")
}

func TestPublicWords_NameTheSettingsWithoutSecrets(t *testing.T) {
	r := Request{
		EtcdArgs: []string{"--max-txn-ops=9", "--discovery-password=SECRET", `--a={"b":1}`},
		Env:      []string{"ETCD_APPLIANCE_COMPACT_AFTER=2h", "AWS_SECRET_ACCESS_KEY=SECRET", "HTTPS_PROXY="},
		Set:      []string{"LoadBalancer=on", "Settings=TOKEN=SECRET;HOSTED_ZONE=a", "Source=https://me:SECRET@example.org/a"},
		Release:  "https://example.org/a?X-Amz-Signature=SECRET", Image: "latest",
	}
	got := strings.ReplaceAll(strings.Join(r.PublicWords(), " "), "'", "")
	const want = "--etcd-arg --max-txn-ops=9 --etcd-arg --discovery-password=... --etcd-arg --a={b:1} " +
		"--env ETCD_APPLIANCE_COMPACT_AFTER=2h --env AWS_SECRET_ACCESS_KEY=... --env HTTPS_PROXY= " +
		"--set LoadBalancer=on --set Settings=TOKEN=...;HOSTED_ZONE=a --set Source=https://...@example.org/a " +
		"--image latest --release https://example.org/a?..."
	if got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

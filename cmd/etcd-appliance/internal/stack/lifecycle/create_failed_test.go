package lifecycle

import (
	"bytes"
	"cmp"
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/autoscaling"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/miekg/dns"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/states"
)

// link is the connection of the operator's machine to AWS. The daemons have their own.
type link struct {
	mu       sync.Mutex
	requests []string // the distinct ones, in order
	cutAt    string   // this request and all later ones fail
	arrives  bool     // that request takes effect all the same
	isCut    bool
	onCut    func()
}

// nameOf returns the action of a request, or its method and its path without IDs.
func nameOf(r *http.Request) string {
	body, _ := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	if m := regexp.MustCompile(`^Action=(\w+)`).FindSubmatch(body); m != nil {
		return string(m[1])
	}
	return cmp.Or(r.Header.Get("X-Amz-Target"), r.Method+regexp.MustCompile(`/(Z[A-Z0-9]+|prod-bucket-\w+|[0-9a-f]{64})`).ReplaceAllString(r.URL.Path, "/ID"))
}

func (d *desk) connect() *link {
	l, cloud := &link{}, d.cloud.Handler()
	d.through(func(w http.ResponseWriter, r *http.Request) {
		name := nameOf(r)
		l.mu.Lock()
		if !slices.Contains(l.requests, name) {
			l.requests = append(l.requests, name)
		}
		cuts := name == l.cutAt && !l.isCut
		l.isCut = l.isCut || cuts
		fails, arrives, onCut := l.isCut, cuts && l.arrives, l.onCut
		l.mu.Unlock()
		if !fails {
			cloud.ServeHTTP(w, r)
			return
		}
		if arrives {
			cloud.ServeHTTP(httptest.NewRecorder(), r)
		}
		onCut()
		w.WriteHeader(http.StatusTeapot)
	})
	return l
}

// cut fails the link at a request. The command is then interrupted, because it would wait for minutes.
func (l *link) cut(ctx context.Context, at string, arrives bool) context.Context {
	ctx, interrupt := context.WithCancel(ctx)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.cutAt, l.arrives, l.isCut, l.onCut = at, arrives, false, interrupt
	return ctx
}

func (l *link) mend() (wasCut bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	wasCut, l.cutAt, l.isCut = l.isCut, "", false
	return wasCut
}

// failsAfterClaim lets a creation time out after its instances have formed a cluster.
func (d *desk) failsAfterClaim(set ...string) {
	d.Helper()
	d.silent.Store(true)
	d.session.Out = actAt{&d.out, "Creating the stack", func() {
		for d.instances() == "" {
			time.Sleep(10 * time.Millisecond)
		}
		g, err := d.session.group(d.Context(), "prod")
		d.must(err)
		d.claimOf(g.tag("aws:cloudformation:stack-id"), strings.Fields(d.instances())...)
		time.Sleep(100 * time.Millisecond) // until they run
		d.cloud.Stacks().ShortenTimeout(time.Nanosecond)
	}}
	d.expect(d.create(set...), "!ended in ROLLBACK_FAILED")
	d.silent.Store(false)
	d.cloud.Stacks().ShortenTimeout(0)
	d.session.Out = &d.out
}

// existingKey saves the second that a new one takes, and makes create change its policy.
func (d *desk) existingKey() string {
	const policy = `{"Version": "2012-10-17", "Statement": [
		{"Effect": "Allow", "Principal": {"AWS": "123456789012"}, "Action": ["kms:*Key*", "kms:*Alias"], "Resource": "*"},
		{"Sid": "SignCertificates", "Effect": "Allow", "Principal": {"AWS": "*"}, "Action": "kms:Sign", "Resource": "*",
			"Condition": {"StringEquals": {"aws:PrincipalArn": "none"}}}]}`
	key, err := kms.NewFromConfig(d.session.aws).CreateKey(d.Context(), &kms.CreateKeyInput{KeySpec: "RSA_2048", KeyUsage: "SIGN_VERIFY", Policy: aws.String(policy)})
	d.must(err)
	return "AuthorityKeyArn=" + *key.KeyMetadata.Arn
}

func (d *desk) keyPolicy(key string) string {
	out, err := kms.NewFromConfig(d.session.aws).GetKeyPolicy(d.Context(), &kms.GetKeyPolicyInput{KeyId: &key})
	d.must(err)
	return *out.Policy
}

// The second attempt makes every request of a first one, and those that clean up.
func TestCreate_FinishesAfterAnyRequestHasFailed(t *testing.T) {
	t.Parallel()
	attempt := func(d *desk, at string, arrives bool) []string {
		t := d.T
		key := d.existingKey()
		d.failsAfterClaim(key)
		l := d.connect()
		request := Request{Name: "prod", Set: []string{key}, Release: d.release}
		_ = d.session.Create(l.cut(d.Context(), at, arrives), &request)
		if wasCut := l.mend(); wasCut != (at != "") {
			t.Fatalf("the link was cut: %t\n%s", wasCut, &d.out)
		}
		requests := slices.Clone(l.requests)
		d.expect(d.create(key), "Clients in")
		k := d.stack()
		claim, err := readClaim(d.Context(), k.retained().zone, "prod")
		if d.must(err); !k.isComplete() || claim.Exists != states.No {
			t.Errorf("the stack is %s, and the claim is %+v", k.StackStatus, claim)
		}
		if policy := d.keyPolicy(k.retained().key); !strings.Contains(policy, k.resources["Role"]) {
			t.Errorf("the instances cannot sign: %s", policy)
		}
		return requests
	}
	var requests []string
	t.Run("none", func(t *testing.T) { requests = attempt(newSerialDesk(t), "", false) })
	if len(requests) < 20 {
		t.Fatalf("only these requests were seen: %v", requests)
	}
	for _, name := range requests {
		t.Run(name, func(t *testing.T) { attempt(newDesk(t), name, false) })
		if !regexp.MustCompile(`Describe|Get|List|^GET|^HEAD`).MatchString(name) {
			t.Run(name+" without a response", func(t *testing.T) { attempt(newDesk(t), name, true) })
		}
	}
}

func TestCreate_FinishesAfterAnyResourceHasFailed(t *testing.T) {
	for _, action := range []string{
		"CreateSecurityGroup", "CreateHostedZone", "PutBucketVersioning", "AuthorizeSecurityGroupIngress", "CreateLaunchTemplate",
		"CreateAutoScalingGroup", "RunInstances", "PutMetricAlarm", "SignalResource",
	} {
		t.Run(action, func(t *testing.T) {
			d := newDesk(t)
			d.cloud.Stacks().ShortenTimeout(200 * time.Millisecond)
			d.failing.Store(action, awsfake.Error("LimitExceeded", "no more"))
			d.expect(d.create("Tls=off"), "!ended in ROLLBACK")
			d.failing.Clear()
			d.cloud.Stacks().ShortenTimeout(0)
			d.expect(d.create("Tls=off"), "the failed stack.*prod is ready")
		})
	}
}

func TestCreate_DropsOnlyTheClaimOfAFailedAttemptWithoutData(t *testing.T) {
	for name, c := range map[string]struct {
		then func(*desk)
		want string
	}{
		"nothing else":    {func(*desk) {}, "the DNS records of the failed attempt.*prod is ready"},
		"stack deleted":   {func(d *desk) { d.must(d.delete(Deletion{Force: true})) }, "the DNS records of the failed attempt.*prod is ready"},
		"another cluster": {func(d *desk) { d.claimOf("another stack", "i-0123456789abcdef0") }, "!its archive is unknown"},
		"without a stack": {func(d *desk) { d.claimOf("", "i-0123456789abcdef0") }, "!its archive is unknown"},
		"external member": {func(d *desk) { d.claim("10.0.0.9") }, "!its archive is unknown"},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDesk(t)
			d.failsAfterClaim("Tls=off")
			c.then(d)
			d.expect(d.create("Tls=off"), c.want)
		})
	}
}

// The activities of its launches have ended with a reason, and those of its founders are not on the first page.
func TestCreate_FollowsAnAttemptWhoseLaunchesHaveFailed(t *testing.T) {
	for name, failures := range map[string]int{"few": 0, "many": 120} {
		t.Run(name, func(t *testing.T) {
			d := newDesk(t)
			d.holds.Store(true)
			d.failsAfterClaim("Tls=off")
			d.holds.Store(false)
			d.cloud.Do(func(c *awsfake.Cloud) {
				client, size := c.AutoScaling("operator"), aws.Int32(int32(failures))
				client.CreateAutoScalingGroup(t.Context(), &autoscaling.CreateAutoScalingGroupInput{AutoScalingGroupName: aws.String(groupName), MinSize: size, MaxSize: size})
				client.DeleteAutoScalingGroup(t.Context(), &autoscaling.DeleteAutoScalingGroupInput{AutoScalingGroupName: aws.String(groupName), ForceDelete: aws.Bool(true)})
			})
			d.expect(d.create("Tls=off"), "the DNS records of the failed attempt.*prod is ready")
		})
	}
}

func TestCreate_KeepsClaimOfAFailedAttemptThatHasArchived(t *testing.T) {
	d := newDesk(t)
	d.failing.Store("DeleteBucket", awsfake.Error("BucketNotEmpty", "The bucket you tried to delete is not empty"))
	d.failsAfterClaim("Tls=off")
	left := d.stack().retained()
	d.put(left.bucket, snapshot)
	d.expect(d.create(), "restored from.*up to 12 hours.*prod is ready")
	if claim, err := readClaim(d.Context(), left.zone, "prod"); err != nil || claim.Exists != states.Yes {
		t.Errorf("the claim is %+v, %v", claim, err)
	}
}

func TestCreate_KeepsClaimOfAClusterThatWasComplete(t *testing.T) {
	d := newDesk(t)
	d.must(d.create("Tls=off", "ArchiveBucket=none"))
	d.claim(strings.Fields(d.instances())...)
	d.must(d.delete(Deletion{Force: true}))
	d.expect(d.create("ArchiveBucket="), "!its archive is unknown")
}

func TestCreate_DoesNotBlameALaunchThatWasOvercome(t *testing.T) {
	d := newDesk(t)
	d.silent.Store(true)
	d.failing.Store("RunInstances", awsfake.Error("AuthFailure", "Authentication Failure."))
	d.session.Out = actAt{&d.out, "Authentication Failure", sync.OnceFunc(func() {
		d.failing.Clear()
		d.scale(3) // the group tries again
		for d.instances() == "" {
			time.Sleep(10 * time.Millisecond)
		}
		time.Sleep(100 * time.Millisecond)
		d.cloud.Stacks().ShortenTimeout(time.Nanosecond)
	})}
	d.expect(d.create(), "!Authentication Failure.*\ncause: auto-scaling group .Group.: create failed")
	if k := d.stack(); strings.Contains(d.keyPolicy(k.retained().key), "-Role-") {
		t.Errorf("the key trusts the deleted role: %s", d.keyPolicy(k.retained().key))
	}
}

func TestCreate_OutlastsTheUsualDeadlineWithData(t *testing.T) {
	d := newDesk(t)
	d.addBackup()
	d.silent.Store(true)
	d.cloud.Stacks().ShortenTimeout(300 * time.Millisecond)
	time.AfterFunc(900*time.Millisecond, func() { d.silent.Store(false) })
	d.expect(d.create("Tls=off", "RestoreFrom=s3://backups/prod"), "up to 12 hours.*prod is ready")
}

func TestCreate_LeavesMembersOfASlowMigrationRunning(t *testing.T) {
	d := newDesk(t)
	d.holds.Store(true)
	d.cloud.Stacks().ShortenTimeout(200 * time.Millisecond)
	d.expect(d.create("Tls=off", "Join=10.0.0.5"), "!ended in CREATE_FAILED.*keep running")
	if d.expect(d.create("Tls=off", "Join=10.0.0.5"), "!still has instances"); len(strings.Fields(d.instances())) != 3 {
		t.Errorf("the instances are %s", d.instances())
	}
}

func TestCreate_UsesAnotherBucketIfTheNameIsTaken(t *testing.T) {
	d := newDesk(t)
	d.failing.Store("CreateBucket", awsfake.Error("BucketAlreadyExists", "The requested bucket name is not available."))
	d.session.Out = actAt{&d.out, "belongs to another account", d.failing.Clear}
	d.expect(d.create("Tls=off"), `Uploading the release \S+ MB\) to s3://etcd-appliance-\d+-eu-central-1-\w{8}\n.*prod is ready`)
	d.expect(d.delete(Deletion{Purge: true}), `Deleted the bucket etcd-appliance-\d+-eu-central-1-\w{8}\.`)
}

func TestCreate_LetsEarlyClientsFindTheName(t *testing.T) {
	for name, want := range map[string]bool{"allowed": true, "denied": false} {
		t.Run(name, func(t *testing.T) {
			d := newDesk(t)
			if !want {
				d.failing.Store("ChangeResourceRecordSets", awsfake.Error("AccessDenied", "no"))
			}
			d.expect(d.create("Tls=off"), map[bool]string{false: "not find it for five minutes.*"}[want]+"prod is ready")
			d.failing.Clear()
			question, asked := new(dns.Msg).SetQuestion("_etcd-bootstrap.prod.etcd-prod.internal.", dns.TypeTXT), time.Now()
			d.cloud.Resolve(question, asked)
			d.claim("i-0123456789abcdef0")
			for _, after := range []time.Duration{9 * time.Second, 11 * time.Second} {
				if answer := d.cloud.Resolve(question, asked.Add(after)); len(answer.Answer) > 0 != (want && after > 10*time.Second) {
					t.Errorf("%s later:\n%s", after, answer)
				}
			}
		})
	}
}

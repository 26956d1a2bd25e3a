package e2e

import (
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	ec2types "github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	route53types "github.com/aws/aws-sdk-go-v2/service/route53/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	s3types "github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/etcd-appliance/etcd-appliance/sim/localcloud/rig/rigtest"
)

// motoLaptop runs the commands for a stack against moto, which shares no assumption with our fake.
type motoLaptop struct {
	*testing.T
	url, region, daemon string
	ec2                 *ec2.Client
	route53             *route53.Client
	s3                  *s3.Client
}

func newMotoLaptop(t *testing.T) *motoLaptop {
	rigtest.Etcd(t)
	l := &motoLaptop{T: t, region: "eu-central-1", daemon: rigtest.Daemon(t)}
	l.url = startMoto(t.Context(), t, "python3", "testdata/moto_stack.py")
	c := aws.Config{
		Region: l.region, BaseEndpoint: &l.url, Credentials: credentials.NewStaticCredentialsProvider("test", "test", ""),
		// With persistent connections, one response in some hundreds is unreadable.
		HTTPClient: &http.Client{Transport: &http.Transport{DisableKeepAlives: true}},
	}
	l.ec2, l.route53 = ec2.NewFromConfig(c), route53.NewFromConfig(c)
	l.s3 = s3.NewFromConfig(c, func(o *s3.Options) { o.UsePathStyle = true })
	return l
}

// installed stands for go install, and for the release that its program builds. make dist-test does both.
const installed = `go() { :; }
etcd-appliance() { if [ "$1" = create ]; then "$PROGRAM" "$@" --release "$RELEASE"; else "$PROGRAM" "$@"; fi; }
`

// paste runs a script, whose output must match. A pattern that begins with ! expects a failure.
func (l *motoLaptop) paste(script, input, pattern string) string {
	l.Helper()
	cmd := exec.CommandContext(l.Context(), "bash", "-euc", installed+script)
	cmd.Dir, cmd.Stdin = l.TempDir(), strings.NewReader(input)
	cmd.Env = append(os.Environ(), "PROGRAM="+l.daemon, "RELEASE="+rigtest.Release(l.T, "1"), "AWS_ENDPOINT_URL="+l.url, "AWS_REGION="+l.region,
		"AWS_ACCESS_KEY_ID=test", "AWS_SECRET_ACCESS_KEY=test", "AWS_CONFIG_FILE=/dev/null", "AWS_SHARED_CREDENTIALS_FILE=/dev/null", "AWS_EC2_METADATA_DISABLED=true")
	out, err := cmd.CombinedOutput()
	pattern, fails := strings.CutPrefix(pattern, "!")
	if fails != (err != nil) || !regexp.MustCompile("(?s)"+pattern).Match(out) {
		l.Fatalf("%s: %v, want %s\n%s", script, err, pattern, out)
	}
	return string(out)
}

func (l *motoLaptop) must(_ any, err error) {
	if l.Helper(); err != nil {
		l.Fatal(err)
	}
}

// connectDefaultVPC adds the internet gateway that moto's default VPC lacks, and a private subnet
// without a route.
func (l *motoLaptop) connectDefaultVPC() (vpc, private string) {
	ctx := l.Context()
	vpcs, err := l.ec2.DescribeVpcs(ctx, &ec2.DescribeVpcsInput{Filters: []ec2types.Filter{{Name: aws.String("is-default"), Values: []string{"true"}}}})
	l.must(vpcs, err)
	vpc = *vpcs.Vpcs[0].VpcId
	tables, err := l.ec2.DescribeRouteTables(ctx, &ec2.DescribeRouteTablesInput{Filters: []ec2types.Filter{{Name: aws.String("vpc-id"), Values: []string{vpc}}}})
	l.must(tables, err)
	gateway, err := l.ec2.CreateInternetGateway(ctx, nil)
	l.must(gateway, err)
	l.must(l.ec2.CreateRoute(ctx, &ec2.CreateRouteInput{
		RouteTableId: tables.RouteTables[0].RouteTableId, DestinationCidrBlock: aws.String("0.0.0.0/0"), GatewayId: gateway.InternetGateway.InternetGatewayId,
	}))
	subnet, err := l.ec2.CreateSubnet(ctx, &ec2.CreateSubnetInput{VpcId: &vpc, CidrBlock: aws.String("172.31.128.0/18"), AvailabilityZone: aws.String(l.region + "a")})
	l.must(subnet, err)
	return vpc, *subnet.Subnet.SubnetId
}

// TestReadme_InstallsAsPrinted pastes the block of the README into a shell, and ends the cluster's life.
func TestReadme_InstallsAsPrinted(t *testing.T) {
	t.Parallel()
	l, ctx := newMotoLaptop(t), t.Context()
	var block string
	for _, c := range commandsOf(t, filepath.Join(checkout, "README.md")) {
		if c.reason == t.Name() {
			block = c.printed
		}
	}
	l.paste(block, "y\n", "!no usable subnet.*no route to AWS")
	vpc, private := l.connectDefaultVPC()
	hostnames := func(on bool) {
		l.must(l.ec2.ModifyVpcAttribute(ctx, &ec2.ModifyVpcAttributeInput{VpcId: &vpc, EnableDnsHostnames: &ec2types.AttributeBooleanValue{Value: &on}}))
	}
	hostnames(false)
	l.paste(block, "y\n", "!enableDnsHostnames is off.*--enable-dns-hostnames")
	hostnames(true)
	l.paste("etcd-appliance create prod --dry-run --subnets "+private, "", "Warning +"+private+" has no route.*fewer than three")
	out := l.paste(block, "y\n", `(subnet-\w+ in eu-central-1[abc]\s+){3}DNS.*prod is ready`)
	if strings.Contains(out, private) {
		t.Errorf("it has picked %s:\n%s", private, out)
	}
	l.paste(block, "", "The stack prod exists")
	l.paste("etcd-appliance update --stack prod", "", "Nothing to change")
	l.paste("etcd-appliance update --stack prod --instances 5 --dry-run", "", "!cannot read the status") // moto runs no daemon
	l.paste("etcd-appliance update --stack prod --instances 5 --dry-run --force", "", "InstanceCount from 3 to 5.*dry run")
	l.paste("etcd-appliance delete --stack prod", "prod\n", "!the archive cannot restore all data")
	out = l.paste("etcd-appliance delete --stack prod --force", "prod\n", "prod is deleted")

	bucket := regexp.MustCompile(`ArchiveBucket=(\S+)`).FindStringSubmatch(out)[1]
	l.must(l.s3.PutBucketVersioning(ctx, &s3.PutBucketVersioningInput{Bucket: &bucket, VersioningConfiguration: &s3types.VersioningConfiguration{Status: "Enabled"}}))
	const events = "prod/events/0123456789abcdef/"
	foreign := []string{"prod/events/snapshot/0123456789abcdef/1.db.zst", "prod/notes.txt", "production/a"}
	for _, key := range append([]string{events + "1.zst", events + "1.zst", events + "2.zst"}, foreign...) {
		l.must(l.s3.PutObject(ctx, &s3.PutObjectInput{Bucket: &bucket, Key: &key, Body: strings.NewReader("data")}))
	}
	l.must(l.s3.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &bucket, Key: aws.String(events + "2.zst")}))
	releases := regexp.MustCompile(`s3://(etcd-appliance-[^/\s]+)`).FindStringSubmatch(l.paste("etcd-appliance create prod --dry-run --subnets=", "", "Release"))[1]
	l.must(l.s3.PutObject(ctx, &s3.PutObjectInput{Bucket: &releases, Key: aws.String("prod/check"), Body: strings.NewReader("an archive")}))
	// moto returns the former subnets as a Python list, so they are picked again.
	l.paste("etcd-appliance create prod --dry-run --subnets=", "", "hosted zone: the existing.*the existing "+bucket+".*CA key in KMS: the existing.*you@example.org")
	l.paste("etcd-appliance delete --stack prod --purge", "prod\n",
		"ALL DATA.*Deleted the hosted zone.*Kept the bucket "+bucket+".*CA key in 30 days.*Kept the bucket "+releases)
	if left, err := l.s3.ListObjectsV2(ctx, &s3.ListObjectsV2Input{Bucket: &releases}); err != nil || len(left.Contents) != 1 || *left.Contents[0].Key != "prod/check" {
		t.Errorf("the bucket of the releases has %+v (%v), want only the archive", left, err)
	}
	left, err := l.s3.ListObjectVersions(ctx, &s3.ListObjectVersionsInput{Bucket: &bucket})
	if l.must(left, err); len(left.Versions) != len(foreign) || len(left.DeleteMarkers) > 0 {
		t.Errorf("the bucket has %+v", left)
	}

	// What the operator has brought stays.
	zone, err := l.route53.CreateHostedZone(ctx, &route53.CreateHostedZoneInput{
		Name: aws.String("example.org"), CallerReference: aws.String("own"), VPC: &route53types.VPC{VPCId: &vpc, VPCRegion: route53types.VPCRegion(l.region)},
		HostedZoneConfig: &route53types.HostedZoneConfig{PrivateZone: true},
	})
	l.must(zone, err)
	l.paste("etcd-appliance create production --yes --set HostedZone=example.org --set ArchiveBucket="+bucket, "", "production is ready")
	l.must(l.s3.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &releases, Key: aws.String("prod/check")}))
	l.paste("etcd-appliance delete --stack production --purge --yes", "", "Keeps +the archive.*Deletes +the CA key.*Keeps +the hosted zone.*Deleted the bucket "+releases)
	l.must(l.route53.GetHostedZone(ctx, &route53.GetHostedZoneInput{Id: zone.HostedZone.Id}))
	l.must(l.s3.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &bucket, Key: aws.String("production/a")}))
}

package localcloud

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/iam"
	iamtypes "github.com/aws/aws-sdk-go-v2/service/iam/types"
	"github.com/aws/aws-sdk-go-v2/service/route53"
	route53types "github.com/aws/aws-sdk-go-v2/service/route53/types"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/internal/defaultstack"
)

// The types here add what only create and update read to the clients of awsfake. Their methods are
// called with the lock of the cloud.

// compute has a default VPC as https://docs.aws.amazon.com/vpc/latest/userguide/default-vpc.html
// describes it, with the range of the instances. Tests of other networks use moto.
type compute struct {
	*awsfake.EC2Client
	region  string
	account *Account
}

const defaultVPC = awsfake.DefaultVPC

// selects reports whether the filters with a name accept a value.
func selects(filters []types.Filter, name, value string) bool {
	return !slices.ContainsFunc(filters, func(f types.Filter) bool { return aws.ToString(f.Name) == name && !slices.Contains(f.Values, value) })
}

func (compute) DescribeVpcs(_ context.Context, in *ec2.DescribeVpcsInput) (*ec2.DescribeVpcsOutput, error) {
	out := &ec2.DescribeVpcsOutput{}
	if selects(in.Filters, "vpc-id", defaultVPC) {
		out.Vpcs = []types.Vpc{{VpcId: aws.String(defaultVPC), CidrBlock: aws.String("10.0.0.0/16"), IsDefault: aws.Bool(true)}}
	}
	return out, nil
}

// DescribeVpcAttribute returns only the attribute that is asked for.
func (compute) DescribeVpcAttribute(_ context.Context, in *ec2.DescribeVpcAttributeInput) (*ec2.DescribeVpcAttributeOutput, error) {
	on := &types.AttributeBooleanValue{Value: aws.Bool(true)}
	if in.Attribute == types.VpcAttributeNameEnableDnsSupport {
		return &ec2.DescribeVpcAttributeOutput{EnableDnsSupport: on}, nil
	}
	return &ec2.DescribeVpcAttributeOutput{EnableDnsHostnames: on}, nil
}

func (c compute) DescribeSubnets(_ context.Context, in *ec2.DescribeSubnetsInput) (*ec2.DescribeSubnetsOutput, error) {
	out := &ec2.DescribeSubnetsOutput{}
	for _, letter := range []string{"a", "b", "c"} {
		if id := "subnet-" + letter; selects(in.Filters, "vpc-id", defaultVPC) && selects(in.Filters, "subnet-id", id) {
			out.Subnets = append(out.Subnets, types.Subnet{
				SubnetId: &id, VpcId: aws.String(defaultVPC), AvailabilityZone: aws.String(c.region + letter),
				AvailableIpAddressCount: aws.Int32(4091), MapPublicIpOnLaunch: aws.Bool(true),
				BlockPublicAccessStates: &types.BlockPublicAccessStates{InternetGatewayBlockMode: cmp.Or(c.account.BlockPublicAccess, types.BlockPublicAccessModeOff)},
			})
		}
	}
	return out, nil
}

func (compute) DescribeRouteTables(context.Context, *ec2.DescribeRouteTablesInput) (*ec2.DescribeRouteTablesOutput, error) {
	return &ec2.DescribeRouteTablesOutput{RouteTables: []types.RouteTable{{
		Associations: []types.RouteTableAssociation{{Main: aws.Bool(true)}},
		Routes:       []types.Route{{DestinationCidrBlock: aws.String("0.0.0.0/0"), GatewayId: aws.String("igw-1"), State: types.RouteStateActive}},
	}}}, nil
}

// DescribeVpcPeeringConnections has an active connection, and one that was never accepted.
func (c compute) DescribeVpcPeeringConnections(_ context.Context, in *ec2.DescribeVpcPeeringConnectionsInput) (*ec2.DescribeVpcPeeringConnectionsOutput, error) {
	out := &ec2.DescribeVpcPeeringConnectionsOutput{}
	for _, peer := range []struct{ vpc, state string }{{awsfake.PeeredVPC, "active"}, {"vpc-3", "pending-acceptance"}} {
		if selects(in.Filters, "status-code", peer.state) && selects(in.Filters, "requester-vpc-info.vpc-id", peer.vpc) && selects(in.Filters, "accepter-vpc-info.vpc-id", defaultVPC) {
			out.VpcPeeringConnections = append(out.VpcPeeringConnections, types.VpcPeeringConnection{
				RequesterVpcInfo: &types.VpcPeeringConnectionVpcInfo{VpcId: &peer.vpc, Region: &c.region},
				AccepterVpcInfo:  &types.VpcPeeringConnectionVpcInfo{VpcId: aws.String(defaultVPC), Region: &c.region},
			})
		}
	}
	return out, nil
}

// instanceTypes have 2 vCPUs and 8 GiB, and all get the EBS limits of m6i.large
// (https://docs.aws.amazon.com/ec2/latest/instancetypes/gp.html).
var instanceTypes = map[types.InstanceType]types.ArchitectureType{"m6i.large": "x86_64", "m7i.large": "x86_64", "m7i-flex.large": "x86_64", "m6g.large": "arm64"}

func (compute) DescribeInstanceTypes(_ context.Context, in *ec2.DescribeInstanceTypesInput) (*ec2.DescribeInstanceTypesOutput, error) {
	out := &ec2.DescribeInstanceTypesOutput{}
	for _, name := range in.InstanceTypes {
		if instanceTypes[name] == "" {
			return nil, awsfake.Error("InvalidInstanceType", "The following supplied instance types do not exist: ["+string(name)+"]")
		}
		out.InstanceTypes = append(out.InstanceTypes, types.InstanceTypeInfo{
			FreeTierEligible: aws.Bool(name == "m7i-flex.large"),
			InstanceType:     name, ProcessorInfo: &types.ProcessorInfo{SupportedArchitectures: []types.ArchitectureType{instanceTypes[name]}},
			VCpuInfo: &types.VCpuInfo{DefaultVCpus: aws.Int32(2)}, MemoryInfo: &types.MemoryInfo{SizeInMiB: aws.Int64(8192)},
			EbsInfo: &types.EbsInfo{EbsOptimizedInfo: &types.EbsOptimizedInfo{
				BaselineIops: aws.Int32(3600), BaselineThroughputInMBps: aws.Float64(81.25), MaximumIops: aws.Int32(40000), MaximumThroughputInMBps: aws.Float64(1250),
			}},
		})
	}
	return out, nil
}

func (c compute) DescribeInstanceTypeOfferings(context.Context, *ec2.DescribeInstanceTypeOfferingsInput) (*ec2.DescribeInstanceTypeOfferingsOutput, error) {
	out := &ec2.DescribeInstanceTypeOfferingsOutput{}
	for _, letter := range []string{"a", "b", "c"} {
		out.InstanceTypeOfferings = append(out.InstanceTypeOfferings, types.InstanceTypeOffering{Location: aws.String(c.region + letter)})
	}
	return out, nil
}

func (compute) DescribeImages(_ context.Context, in *ec2.DescribeImagesInput) (*ec2.DescribeImagesOutput, error) {
	out := &ec2.DescribeImagesOutput{}
	for _, id := range in.ImageIds {
		if id == awsfake.DeregisteredImage {
			return nil, awsfake.Error("InvalidAMIID.NotFound", "The image id '["+id+"]' does not exist")
		}
		out.Images = append(out.Images, types.Image{
			ImageId: &id, RootDeviceType: types.DeviceTypeEbs, RootDeviceName: aws.String(awsfake.RootDeviceOf(id)),
		})
	}
	return out, nil
}

// zones knows the VPCs of private hosted zones.
type zones struct {
	*awsfake.Route53Client
	vpcs map[string]route53types.VPC // by zone ID
}

func (z zones) CreateHostedZone(ctx context.Context, in *route53.CreateHostedZoneInput) (*route53.CreateHostedZoneOutput, error) {
	out, err := z.Route53Client.CreateHostedZone(ctx, in)
	if err == nil && in.VPC != nil {
		z.vpcs[*out.HostedZone.Id] = *in.VPC
	}
	return out, err
}

func (z zones) GetHostedZone(ctx context.Context, in *route53.GetHostedZoneInput) (*route53.GetHostedZoneOutput, error) {
	out, err := z.Route53Client.GetHostedZone(ctx, in)
	if err == nil && z.vpcs[*out.HostedZone.Id].VPCId != nil {
		out.VPCs = []route53types.VPC{z.vpcs[*out.HostedZone.Id]}
	}
	return out, err
}

// roles is IAM. Every role of a person exists, below a path, which the ARN of a session does not show
// (https://docs.aws.amazon.com/IAM/latest/UserGuide/reference_identifiers.html).
type roles struct{ account *Account }

func operatorARN(name string) string {
	return "arn:aws:iam::" + awsfake.AccountID + ":role/people/" + name
}

func (r roles) GetRole(_ context.Context, in *iam.GetRoleInput) (*iam.GetRoleOutput, error) {
	if aws.ToString(in.RoleName) == linkedRole && r.account.LacksLinkedRole {
		return nil, awsfake.Error("NoSuchEntity", "The role with name "+linkedRole+" cannot be found.")
	}
	arn := operatorARN(aws.ToString(in.RoleName))
	return &iam.GetRoleOutput{Role: &iamtypes.Role{RoleName: in.RoleName, Arn: &arn, RoleId: aws.String(defaultstack.RoleID(arn))}}, awsfake.Refuse("iam", in)
}

func (s *Server) iam(_, _ string) http.Handler {
	return s.query(service{"https://iam.amazonaws.com/doc/2010-05-08/", queryDialect, true, errorResponse}, roles{&s.account})
}

// sessionOf returns the role and the session that a caller's name stands for. ROLE@SESSION names
// both. An instance has the instance role, and any other caller the operator's.
func sessionOf(caller string) (role, session string) {
	if role, session, isNamed := strings.Cut(caller, "@"); isNamed {
		return role, session
	}
	if strings.HasPrefix(caller, "i-") {
		return awsfake.Role, caller
	}
	return defaultstack.Operator, caller
}

// principalOf returns the role of a caller, as the condition key aws:PrincipalArn has it.
func (s *Server) principalOf(caller string) (arn string) {
	if role, _ := sessionOf(caller); role != awsfake.Role {
		return operatorARN(role)
	}
	s.Do(func(c *awsfake.Cloud) {
		i, _ := c.Instance(caller)
		arn = s.stacks.RoleOf(i.Group)
	})
	return cmp.Or(arn, defaultstack.InstanceRole)
}

package localcloud

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/ec2/types"
	"github.com/aws/aws-sdk-go-v2/service/iam"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
)

// Account is what can keep an account from launching a cluster. The zero value is an old account with
// room for many.
type Account struct {
	HasFreePlan       bool
	CPUQuota          int // of standard instances; 0 means 512
	LacksLinkedRole   bool
	BlockPublicAccess types.BlockPublicAccessMode
}

// NewAccount is an account as AWS opens it (https://docs.aws.amazon.com/ec2/latest/instancetypes/ec2-instance-quotas.html).
var NewAccount = Account{HasFreePlan: true, CPUQuota: 5, LacksLinkedRole: true}

// SetAccount changes what the services report. Launches fail only through a fault.
func (s *Server) SetAccount(a Account) { s.Do(func(*awsfake.Cloud) { s.account = a }) }

// accountCall serves a service that has one action, in JSON.
func (s *Server) accountCall(service, action string, respond func(a Account, in map[string]string) (any, error)) func(caller, region string) http.Handler {
	return func(caller, region string) http.Handler {
		return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			var in map[string]string
			if !strings.HasSuffix(r.Header.Get("X-Amz-Target"), "."+action) || json.NewDecoder(r.Body).Decode(&in) != nil {
				replyAWSJSON(w, nil, awsfake.Error("UnknownOperationException", "The local cloud has only "+action+" in "+service+"."))
				return
			}
			var out any
			err := s.inRegion(awsfake.Call{Caller: caller, Region: region, Service: service, Action: action}, func(*monitoring) (err error) {
				out, err = respond(s.account, in)
				return err
			})
			replyAWSJSON(w, out, err)
		})
	}
}

func accountPlan(a Account, _ map[string]string) (any, error) {
	if !a.HasFreePlan {
		return nil, awsfake.Error("ResourceNotFoundException", "Missing data for account: "+awsfake.AccountID)
	}
	return map[string]string{"accountId": awsfake.AccountID, "accountPlanType": "FREE", "accountPlanStatus": "ACTIVE"}, nil
}

func serviceQuota(a Account, in map[string]string) (any, error) {
	if in["ServiceCode"] != "ec2" || in["QuotaCode"] != "L-1216C47A" {
		return nil, awsfake.Error("NoSuchResourceException", "The request failed because the specified quota does not exist.")
	}
	return map[string]any{"Quota": map[string]any{"QuotaCode": in["QuotaCode"], "Value": cmp.Or(a.CPUQuota, 512)}}, nil
}

const linkedRole = "AWSServiceRoleForAutoScaling"

func (r roles) CreateServiceLinkedRole(_ context.Context, in *iam.CreateServiceLinkedRoleInput) (*iam.CreateServiceLinkedRoleOutput, error) {
	if aws.ToString(in.AWSServiceName) != "autoscaling.amazonaws.com" || !r.account.LacksLinkedRole {
		return nil, awsfake.Error("InvalidInput", "Service role name "+linkedRole+" has been taken in this account, please try a different suffix.")
	}
	r.account.LacksLinkedRole = false
	return &iam.CreateServiceLinkedRoleOutput{}, nil
}

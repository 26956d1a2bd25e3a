package localcloud

import (
	"bytes"
	"cmp"
	"encoding/json"
	"encoding/xml"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/etcd-appliance/etcd-appliance/sim/awsfake"
	"github.com/etcd-appliance/etcd-appliance/sim/internal/defaultstack"
)

// Request is what IAM evaluates for a call. Its actions, resources and condition keys are those of
// https://docs.aws.amazon.com/service-authorization/latest/reference/.
type Request struct {
	Action         string          `json:"action"`
	Resource       string          `json:"resource"`
	Context        map[string]any  `json:"context,omitempty"`
	Principal      string          `json:"principal,omitempty"`
	ResourcePolicy json.RawMessage `json:"resourcePolicy,omitempty"`
}

// recording has the distinct requests of each source: the group of an instance, or another caller.
type recording struct {
	mu       sync.Mutex
	requests map[string]map[string]Request // nil until Record is called
}

// WalkSuffix follows a caller's name for the requests that the walk makes itself, with the same credentials.
const WalkSuffix = "/walk"

// Record starts to record the requests of instances, and those that etcd-appliance makes elsewhere.
func (s *Server) Record() {
	s.recording.mu.Lock()
	defer s.recording.mu.Unlock()
	if s.recording.requests == nil {
		s.recording.requests = map[string]map[string]Request{}
	}
}

// TakeRequests returns and forgets the recorded requests of a group's instances, or of another caller.
func (s *Server) TakeRequests(source string) (list []Request) {
	s.recording.mu.Lock()
	defer s.recording.mu.Unlock()
	taken := s.recording.requests[source]
	delete(s.recording.requests, source)
	for _, key := range slices.Sorted(maps.Keys(taken)) {
		list = append(list, taken[key])
	}
	return list
}

func (s *Server) record(r *http.Request, caller, region, service string) {
	s.recording.mu.Lock()
	isOn := s.recording.requests != nil
	s.recording.mu.Unlock()
	if !isOn {
		return
	}
	source := cmp.Or(s.groupOf(caller), caller)
	if source == caller && !strings.Contains(r.UserAgent(), "app/etcd-appliance") {
		return
	}
	if strings.Contains(r.UserAgent(), "app/etcd-appliance-walk") {
		source += WalkSuffix
	}
	call := recordedCall{Server: s, Request: r, service: service, region: region}
	if service != "s3" {
		call.body, _ = io.ReadAll(r.Body) // the service refuses an incomplete one
		r.Body = io.NopCloser(bytes.NewReader(call.body))
	}
	requests, principal := call.requests(), s.principalOf(caller)
	s.recording.mu.Lock()
	defer s.recording.mu.Unlock()
	if s.recording.requests[source] == nil {
		s.recording.requests[source] = map[string]Request{}
	}
	for _, one := range requests {
		one.Principal = principal
		if one.ResourcePolicy != nil && one.Context != nil { // only a key's policy has a condition on it
			one.Context["aws:userid"] = defaultstack.RoleID(principal) + ":session"
		}
		s.recording.requests[source][fmt.Sprint(one)] = one
	}
}

func (s *Server) groupOf(instance string) (group string) {
	if strings.HasPrefix(instance, "i-") {
		s.Do(func(c *awsfake.Cloud) {
			i, _ := c.Instance(instance)
			group = i.Group
		})
	}
	return group
}

// recordedCall is a call on the wire.
type recordedCall struct {
	*Server
	*http.Request
	service, region string
	body            []byte
}

func (c *recordedCall) arn(service, resource string) string {
	return "arn:aws:" + service + ":" + c.region + ":" + awsfake.AccountID + ":" + resource
}

func (c *recordedCall) requests() []Request {
	switch c.service {
	case "sts": // GetCallerIdentity needs no permission
		return nil
	case "s3":
		return []Request{c.forS3()}
	case "route53":
		return []Request{c.forRoute53()}
	case "monitoring":
		return []Request{{Action: "cloudwatch:" + path.Base(c.Request.URL.Path), Resource: "*"}}
	case "rbin":
		return []Request{{Action: "rbin:ListRules", Resource: "*"}}
	case "ec2":
		if all := c.forVolumes(); all != nil {
			return all
		}
	case "kms", "logs", "ssm", "freetier", "servicequotas":
		return c.forJSON()
	}
	return []Request{c.forQuery()}
}

func (c *recordedCall) forQuery() Request {
	form, _ := url.ParseQuery(string(c.body)) // the service refuses what cannot be parsed
	action := form.Get("Action")
	r := Request{Action: c.service + ":" + action, Resource: "*"}
	switch stack := cmp.Or(form.Get("StackName"), form.Get("ChangeSetName")); {
	case c.service == "cloudformation" && stack != "":
		r.Resource = cmp.Or(c.stacks.ID(stack), c.arn(c.service, "stack/"+stack+"/*"))
	case c.service == "sns":
		r.Resource = form.Get("TopicArn")
	case action == "CreateServiceLinkedRole":
		r.Resource = "arn:aws:iam::" + awsfake.AccountID + ":role/aws-service-role/" + form.Get("AWSServiceName") + "/" + linkedRole
		r.Context = map[string]any{"iam:AWSServiceName": form.Get("AWSServiceName")}
	case c.service == "iam":
		r.Resource = operatorARN(form.Get("RoleName"))
	case c.service == "autoscaling" && !strings.HasPrefix(action, "Describe"):
		group := cmp.Or(form.Get("AutoScalingGroupName"), form.Get("Tags.member.1.ResourceId"), c.groupOf(form.Get("InstanceId")))
		r.Resource = c.arn(c.service, "autoScalingGroup:1b2c:autoScalingGroupName/"+group)
		var keys []string
		for n := 1; form.Has(fmt.Sprintf("Tags.member.%d.Key", n)); n++ {
			keys = append(keys, form.Get(fmt.Sprintf("Tags.member.%d.Key", n)))
		}
		if keys != nil {
			r.Context = map[string]any{"aws:TagKeys": keys}
		}
	case action == "TerminateInstances", action == "RebootInstances":
		return c.forInstance(r.Action, form.Get("InstanceId.1"))
	case form.Has("GroupId"):
		r.Resource = c.arn(c.service, "security-group/"+form.Get("GroupId"))
	}
	return r
}

func (c *recordedCall) forInstance(action, id string) Request {
	r := Request{Action: action, Resource: c.arn("ec2", "instance/"+id), Context: map[string]any{}}
	c.Do(func(cloud *awsfake.Cloud) {
		i, _ := cloud.Instance(id)
		name, _ := i.Tag("Name")
		for key, value := range map[string]string{awsfake.GroupNameTag: i.Group, "Name": name} {
			r.Context[c.service+":ResourceTag/"+key], r.Context["aws:ResourceTag/"+key] = value, value
		}
	})
	return r
}

func (c *recordedCall) forJSON() []Request {
	var in struct {
		KeyID, AliasName, SigningAlgorithm, LogGroupName, LogStreamName, DocumentName string
		InstanceIDs, Names                                                            []string
		Tags                                                                          []any
	}
	_ = json.Unmarshal(c.body, &in) // the service refuses what cannot be parsed
	_, action, _ := strings.Cut(c.Header.Get("X-Amz-Target"), ".")
	r := Request{Action: c.service + ":" + action, Resource: "*"}
	switch {
	case in.LogStreamName != "":
		r.Resource = c.arn("logs", "log-group:"+in.LogGroupName+":log-stream:"+in.LogStreamName)
	case in.LogGroupName != "":
		r.Resource = c.arn("logs", "log-group:"+in.LogGroupName)
	case action == "GetParameters" && len(in.Names) > 0:
		r.Resource = c.arn("ssm", "parameter/"+strings.TrimPrefix(in.Names[0], "/"))
	case action == "SendCommand":
		r.Resource = c.arn("ssm", "document/"+in.DocumentName) // AWS's own have no account, which the evaluator cannot parse
		all := []Request{r}
		for _, id := range in.InstanceIDs {
			all = append(all, c.forInstance(r.Action, id))
		}
		return all
	case action == "CreateKey":
		r.Context = map[string]any{"aws:RequestedRegion": c.region, "kms:KeyUsage": signVerify}
		if len(in.Tags) > 0 {
			return []Request{r, {Action: "kms:TagResource", Resource: "*", Context: r.Context}}
		}
	case c.service == "kms" && action != "ListAliases" && action != "ListKeys":
		c.kms.mu.Lock()
		defer c.kms.mu.Unlock()
		arn, key, err := c.kms.find(c.region, cmp.Or(in.KeyID, in.AliasName))
		if err != nil { // there is no policy to evaluate
			return nil
		}
		r.Resource, r.ResourcePolicy = arn, json.RawMessage(key.policy)
		r.Context = map[string]any{"kms:CallerAccount": awsfake.AccountID, "kms:KeyUsage": signVerify}
		if in.SigningAlgorithm != "" {
			r.Context["kms:SigningAlgorithm"] = in.SigningAlgorithm
		}
		var aliases []string
		for _, alias := range slices.Sorted(maps.Keys(c.kms.aliases)) {
			if c.kms.aliases[alias] == arn {
				aliases = append(aliases, strings.TrimPrefix(alias, c.region))
			}
		}
		if aliases != nil {
			r.Context["kms:ResourceAliases"] = aliases
		}
		if in.AliasName != "" {
			return []Request{r, {Action: r.Action, Resource: c.arn("kms", in.AliasName)}}
		}
	}
	return []Request{r}
}

func (c *recordedCall) forRoute53() Request {
	r, mux := Request{Resource: "*"}, http.NewServeMux()
	for _, route := range route53Routes {
		mux.HandleFunc(route.pattern, func(_ http.ResponseWriter, routed *http.Request) {
			r.Action = "route53:" + route.action
			if id := cmp.Or(routed.PathValue("Id"), routed.PathValue("HostedZoneId")); id != "" {
				r.Resource = "arn:aws:route53:::" + strings.Split(routed.URL.Path, "/")[2] + "/" + id
			}
		})
	}
	mux.ServeHTTP(discarded{}, &http.Request{Method: c.Method, URL: &url.URL{Path: strings.TrimSuffix(c.Request.URL.Path, "/")}})
	var in struct {
		Actions []string `xml:"ChangeBatch>Changes>Change>Action"`
		Names   []string `xml:"ChangeBatch>Changes>Change>ResourceRecordSet>Name"`
		Types   []string `xml:"ChangeBatch>Changes>Change>ResourceRecordSet>Type"`
	}
	if xml.Unmarshal(c.body, &in) != nil || in.Names == nil {
		return r
	}
	for i, name := range in.Names {
		in.Names[i] = strings.ToLower(strings.TrimSuffix(name, "."))
	}
	r.Context = map[string]any{r.Action + "Actions": in.Actions, r.Action + "NormalizedRecordNames": in.Names, r.Action + "RecordTypes": in.Types}
	return r
}

// discarded is the response to a request that is only routed.
type discarded struct{}

func (discarded) Header() http.Header         { return http.Header{} }
func (discarded) Write(b []byte) (int, error) { return len(b), nil }
func (discarded) WriteHeader(int)             {}

// s3Permissions are those of calls with another name
// (https://docs.aws.amazon.com/AmazonS3/latest/userguide/using-with-s3-policy-actions.html).
var s3Permissions = map[string]string{
	"": "ListBucket", "ListObjectsV2": "ListBucket", "ListObjectVersions": "ListBucketVersions", "HeadObject": "GetObject",
	"CreateMultipartUpload": "PutObject", "UploadPart": "PutObject", "CompleteMultipartUpload": "PutObject", "DeleteObjects": "DeleteObjectVersion",
}

func (c *recordedCall) forS3() Request {
	bucket, key := bucketAndKey(c.Request)
	action := s3Action(c.Request, key != "") // empty for HeadBucket
	r := Request{Action: "s3:" + cmp.Or(s3Permissions[action], action), Resource: path.Join("arn:aws:s3:::"+bucket, key), Context: map[string]any{}}
	if action == "DeleteObject" && c.Request.URL.Query().Has("versionId") {
		r.Action = "s3:DeleteObjectVersion"
	}
	if action == "DeleteObjects" {
		var in deleteRequest
		c.body, _ = io.ReadAll(c.Body)
		c.Body = io.NopCloser(bytes.NewReader(c.body))
		if xml.Unmarshal(c.body, &in) == nil && len(in.Objects) > 0 {
			r.Resource += "/" + *in.Objects[0].Key // the others are in the same folder
		}
	}
	if query := c.Request.URL.Query(); query.Has("prefix") {
		r.Context["s3:prefix"] = query.Get("prefix")
	}
	if r.Action == "s3:PutObject" {
		r.Context["s3:ObjectCreationOperation"] = fmt.Sprint(action == "PutObject" || action == "CompleteMultipartUpload")
	}
	if match := c.Header.Get("If-None-Match"); match != "" {
		r.Context["s3:if-none-match"] = match
	}
	// Thousands of objects differ only in their revision, which no policy names.
	if folder, name := path.Split(r.Resource); key != "" && strings.HasPrefix(name, "0000") {
		r.Resource = folder + "0"
	}
	return r
}

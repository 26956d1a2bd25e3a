package awsfake

import (
	"context"
	_ "embed"
	"fmt"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/aws-sdk-go-v2/service/route53/types"
)

// modelText is what AWS's service models demand of the fields of our requests and answers.
//
//go:embed model.txt
var modelText string

// shape is what the service model demands of a value; nil if that is nothing.
type shape struct {
	least, most int64 // of a number, or of a length in characters or members
	pattern     *regexp.Regexp
	values      map[string]bool // of an enumeration
	member      *shape          // of a list
	fields      []shapeField    // of a structure
}

type shapeField struct {
	index    int
	name     string
	required bool
	shape    *shape
}

// KMS is the part of KMS that package localcloud serves.
type KMS interface {
	CreateKey(ctx context.Context, in *kms.CreateKeyInput, opts ...func(*kms.Options)) (*kms.CreateKeyOutput, error)
	CreateAlias(ctx context.Context, in *kms.CreateAliasInput, opts ...func(*kms.Options)) (*kms.CreateAliasOutput, error)
	UpdateAlias(ctx context.Context, in *kms.UpdateAliasInput, opts ...func(*kms.Options)) (*kms.UpdateAliasOutput, error)
	GetPublicKey(ctx context.Context, in *kms.GetPublicKeyInput, opts ...func(*kms.Options)) (*kms.GetPublicKeyOutput, error)
	Sign(ctx context.Context, in *kms.SignInput, opts ...func(*kms.Options)) (*kms.SignOutput, error)
	DisableKey(ctx context.Context, in *kms.DisableKeyInput, opts ...func(*kms.Options)) (*kms.DisableKeyOutput, error)
	EnableKey(ctx context.Context, in *kms.EnableKeyInput, opts ...func(*kms.Options)) (*kms.EnableKeyOutput, error)
}

// Clients are the types whose methods have the operations that the models are needed for.
var Clients = []reflect.Type{
	reflect.TypeFor[*EC2Client](), reflect.TypeFor[*AutoScalingClient](), reflect.TypeFor[*Route53Client](), reflect.TypeFor[*S3Client](),
	reflect.TypeFor[KMS](), reflect.TypeFor[CloudWatchLogs](), reflect.TypeFor[CloudWatch](), reflect.TypeFor[CloudFormation](),
	reflect.TypeFor[cloudFormationClient](), reflect.TypeFor[ec2Client](), reflect.TypeFor[autoScalingClient](),
	reflect.TypeFor[iamClient](), reflect.TypeFor[ssmClient](), reflect.TypeFor[kmsClient](), reflect.TypeFor[cloudWatchClient](),
}

// InputOf returns the input of an operation. The method of an interface has no receiver.
func InputOf(operation reflect.Method) reflect.Type {
	return operation.Type.In(operation.Type.NumIn() - 2).Elem()
}

// shapes has the inputs and outputs of all operations. It is never changed, so that clouds can share it.
var shapes = readModel(modelText).shapes()

type model struct {
	rules map[string]string       // by field, such as route53.ChangeBatch.Changes; with [] for the members of a list
	known map[reflect.Type]*shape // structures
}

func readModel(text string) *model {
	m := &model{map[string]string{}, map[reflect.Type]*shape{}}
	for line := range strings.Lines(text) {
		if field, rule, ok := strings.Cut(strings.TrimSpace(line), " "); ok && field != "#" {
			m.rules[field] = rule
		}
	}
	return m
}

func (m *model) shapes() map[reflect.Type]*shape {
	for _, client := range Clients {
		for n := range client.NumMethod() {
			if call := client.Method(n); call.Type.NumOut() == 2 { // not In
				in := InputOf(call)
				service, _, _ := strings.Cut(in.String(), ".")
				m.structure(service, in)
				m.structure(service, call.Type.Out(0).Elem())
			}
		}
	}
	return m.known
}

// structure returns the shape of a structure. Types can contain themselves, so it is known before its
// fields are.
func (m *model) structure(service string, t reflect.Type) *shape {
	if s, ok := m.known[t]; ok {
		return s
	}
	s := &shape{}
	m.known[t] = s
	for n := range t.NumField() {
		f := t.Field(n)
		if !f.IsExported() {
			continue
		}
		name := service + "." + t.Name() + "." + f.Name
		required := strings.HasPrefix(m.rules[name], "required")
		if value := m.value(service, name, f.Type); required || value != nil {
			s.fields = append(s.fields, shapeField{n, f.Name, required, value})
		}
	}
	return s
}

func (m *model) value(service, name string, t reflect.Type) *shape {
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	if t.Kind() == reflect.Struct {
		if s := m.structure(service, t); len(s.fields) > 0 {
			return s
		}
		return nil
	}
	s, restricts := &shape{least: -1 << 63, most: 1<<63 - 1}, false
	for word := range strings.FieldsSeq(m.rules[name]) {
		if pattern, ok := strings.CutPrefix(word, "/"); ok {
			s.pattern, restricts = regexp.MustCompile(pattern), true
			s.pattern.Longest()
		} else if low, high, ok := strings.Cut(word, ".."); ok {
			if n, err := strconv.ParseInt(low, 10, 64); err == nil {
				s.least = n
			}
			if n, err := strconv.ParseInt(high, 10, 64); err == nil {
				s.most = n
			}
			restricts = true
		}
	}
	if t.Kind() == reflect.Slice {
		s.member = m.value(service, name+"[]", t.Elem())
	}
	if values := reflect.Zero(t).MethodByName("Values"); values.IsValid() { // an enumeration of the SDK
		s.values = map[string]bool{strangeState: true, strangeLifecycle: true} // AWS can have newer ones
		for list, n := values.Call(nil)[0], 0; n < list.Len(); n++ {
			s.values[list.Index(n).String()] = true
		}
	}
	if !restricts && s.member == nil && s.values == nil {
		return nil
	}
	return s
}

// violation is a value that the model does not allow.
type violation struct {
	at, value, constraint string // in the words of AWS
}

const missing = "Member must not be null"

// check returns the first violation; nil if there is none.
func (s *shape) check(v reflect.Value) *violation {
	if v.Kind() == reflect.Pointer {
		v = v.Elem()
	}
	if s == nil || v.Kind() == reflect.Struct {
		return s.checkFields(v)
	}
	size, what := int64(0), "length"
	switch v.Kind() {
	case reflect.Slice:
		size = int64(v.Len())
	case reflect.String:
		size = int64(utf8.RuneCountInString(v.String()))
	case reflect.Int32, reflect.Int64:
		size, what = v.Int(), "value"
	}
	constraint := ""
	switch {
	case size < s.least:
		constraint = fmt.Sprintf("Member must have %s greater than or equal to %d", what, s.least)
	case size > s.most:
		constraint = fmt.Sprintf("Member must have %s less than or equal to %d", what, s.most)
	case s.pattern != nil && s.pattern.FindString(v.String()) != v.String():
		constraint = "Member must satisfy regular expression pattern: " + s.pattern.String()
	case s.values != nil && !s.values[v.String()]:
		constraint = "Member must satisfy enum value set"
	case s.member != nil:
		for n := range v.Len() {
			if bad := s.member.check(v.Index(n)); bad != nil {
				bad.at = fmt.Sprintf(".%d.member%s", n+1, bad.at)
				return bad
			}
		}
	}
	if constraint == "" {
		return nil
	}
	return &violation{"", fmt.Sprint(v), constraint}
}

func (s *shape) checkFields(v reflect.Value) *violation {
	if s == nil { // the metadata service has no model
		return nil
	}
	for n := range s.fields {
		f, bad := &s.fields[n], (*violation)(nil)
		switch field := v.Field(f.index); {
		case !field.IsZero() && f.shape != nil:
			bad = f.shape.check(field)
		case field.IsZero() && f.required && !field.CanInt() && field.Kind() != reflect.Bool: // their zero is a value
			bad = &violation{"", "null", missing}
		}
		if bad != nil {
			bad.at = "." + strings.ToLower(f.name[:1]) + f.name[1:] + bad.at
			return bad
		}
	}
	return nil
}

// Refuse returns the error of a service for a request that its model does not allow.
func Refuse(service string, in any) error {
	bad := shapes[reflect.TypeOf(in).Elem()].check(reflect.ValueOf(in))
	if bad == nil {
		return nil
	}
	at, value := bad.at[1:], bad.value
	if bad.constraint != missing {
		value = "'" + value + "'"
	}
	detected := "1 validation error detected: Value " + value + " at '" + at + "' failed to satisfy constraint: " + bad.constraint
	switch {
	case service == "route53":
		return &types.InvalidInput{Message: &detected}
	case service == "s3":
		return Error("InvalidArgument", detected)
	case service == "kms":
		return Error("ValidationException", detected)
	case service == "logs":
		return Error("InvalidParameterException", detected)
	case service != "ec2":
		return Error("ValidationError", detected)
	case bad.constraint == missing:
		return Error("MissingParameter", "The request must contain the parameter "+at)
	}
	return Error("InvalidParameterValue", "Value ("+bad.value+") for parameter "+at+" is invalid. "+bad.constraint)
}

// mustFit panics if the model does not allow an answer: then the fake is wrong.
func mustFit(out any) {
	if bad := shapes[reflect.TypeOf(out).Elem()].check(reflect.ValueOf(out)); bad != nil {
		panic(fmt.Sprintf("awsfake: AWS does not answer %T with %q at %s: %s", out, bad.value, bad.at[1:], bad.constraint))
	}
}

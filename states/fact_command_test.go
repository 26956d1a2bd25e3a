package states

import (
	"go/ast"
	"reflect"
	"strings"
	"testing"
)

// declaredCommands reads the types of commands from the source, to find those that Commands does not list.
func declaredCommands(t *testing.T) map[string]bool {
	found := map[string]bool{}
	for _, file := range sourceOf(t).files {
		for _, d := range file.Decls {
			if f, ok := d.(*ast.FuncDecl); ok && f.Recv != nil && f.Name.Name == "Lane" {
				found[f.Recv.List[0].Type.(*ast.Ident).Name] = true
			}
		}
	}
	return found
}

func TestCommandsListsEveryKind(t *testing.T) {
	declared, listed := declaredCommands(t), map[string]bool{}
	for _, c := range Commands() {
		kind := reflect.TypeOf(c).Name()
		if listed[kind] {
			t.Errorf("Commands lists %s twice", kind)
		}
		listed[kind] = true
		if !declared[kind] {
			t.Errorf("Commands lists %s, which is not declared in the source", kind)
		}
	}
	for kind := range declared {
		if !listed[kind] {
			t.Errorf("Commands does not list %s, so no test checks that it is handled", kind)
		}
	}
}

func TestCommands_HaveUniqueDescriptions(t *testing.T) {
	for _, c := range Commands() {
		if s := c.String(); strings.TrimSpace(s) == "" || strings.Contains(s, "%!") || strings.Contains(s, "\n") {
			t.Errorf("%T is described as %q", c, s)
		}
	}
	decisions := map[string]Command{}
	record := ClaimRecord{State: ClaimFormed, Token: "t-1", Members: []ClaimMember{{"i-a", "10.0.0.1"}, {"i-b", "10.0.0.2"}}}
	for _, c := range []Command{
		CreateClaim{record}, UpdateClaim{New: record}, StartEtcd{Minor: minor37}, StartEtcd{Minor: minor37, State: ClusterNew}, StartEtcd{Minor: minor36},
		StopEtcd{Why: "requested"}, SetAsideData{Why: "broken"}, AddMember{Address: "10.0.0.4", Learner: true}, AddMember{Address: "10.0.0.4"}, PromoteMember{0xd4}, MoveLeader{To: 0xd4},
		RemoveMember{ID: 0xd4, Name: "i-d", Why: "terminated"}, RemoveMember{ID: 0xd4, Address: "10.0.0.4", Why: "terminated"},
		PublishDNS{New: []Record{{Name: "x.", Type: "A", Values: []string{"10.0.0.1"}}}},
	} {
		if decisions[c.String()] != nil {
			t.Errorf("%#v and %#v are both described as %q", c, decisions[c.String()], c)
		}
		decisions[c.String()] = c
	}
	for _, want := range []string{
		"create claim formed t-1 [i-a i-b]", "remove member d4 (i-d): terminated", "remove member d4 (10.0.0.4): terminated", "add learner 10.0.0.4", "add voter 10.0.0.4",
	} {
		if decisions[want] == nil {
			t.Errorf("no command is described as %q, which logs and runbooks contain", want)
		}
	}
}

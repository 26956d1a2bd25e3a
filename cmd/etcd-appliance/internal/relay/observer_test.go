package relay

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
)

func listing(ids ...string) func(context.Context) ([]string, error) {
	return func(context.Context) ([]string, error) { return ids, nil }
}

func (i *instance) observer(args ...string) *Observer {
	return &Observer{Args: args, Instances: listing("i-a"), Shell: i.shell, dir: i.dir + "/jobs"}
}

func TestObserver_MovesToAnInstanceThatResponds(t *testing.T) {
	i := newInstance(t, `echo warning >&2; printf '["%s", "%s"]' "$@"`)
	var asked []string
	o := &Observer{Args: []string{"$(exit) *"}, Instance: "i-b", Instances: listing("i-a", "i-b", "i-c"), dir: i.dir + "/jobs"}
	o.Shell = func(ctx context.Context, id, script string) (string, error) {
		if asked = append(asked, id); id != "i-c" {
			return "", errors.New("InvalidInstanceId")
		}
		return i.shell(ctx, id, script)
	}
	for range 2 {
		if got, err := (Query[[]string]{Name: "words"}).Through(t.Context(), o); err != nil || !slices.Equal(got, []string{"$(exit) *", "--query=words"}) {
			t.Errorf("%q, %v", got, err)
		}
	}
	if want := []string{"i-b", "i-a", "i-c"}; !slices.Equal(slices.Compact(asked), want) {
		t.Errorf("asked %v, want %v", asked, want)
	}
}

func TestObserver_TakesNoFailureForAResult(t *testing.T) {
	for name, script := range map[string]string{
		"failed": `echo '"a"'; exit 1`, "silent": "", "not JSON": "echo Usage",
		"too long": `printf '"%s"' "$(head -c 600000 /dev/urandom | base64 -w0)"`,
	} {
		t.Run(name, func(t *testing.T) {
			o := newInstance(t, script).observer()
			if got, err := (Query[string]{}).Through(t.Context(), o); err == nil {
				t.Errorf("returns %.20q", got)
			}
		})
	}
}

func TestObserver_ReadsAnAnswerThatIsLongerThanAResponse(t *testing.T) {
	o := newInstance(t, `printf '"%s"' "$(head -c 60000 /dev/urandom | base64 -w0)"`).observer()
	if got, err := (Query[[]byte]{}).Through(t.Context(), o); err != nil || len(got) != 60000 {
		t.Errorf("got %d bytes: %v", len(got), err)
	}
}

func TestObserver_NamesWhyItIsUnavailable(t *testing.T) {
	for _, c := range []struct{ running, cause, want string }{
		{"i-a", "AccessDenied", "AccessDenied"}, {"", "", "no instance is running"},
	} {
		o := &Observer{Instances: listing(strings.Fields(c.running)...)}
		o.Shell = func(context.Context, string, string) (string, error) { return "", errors.New(c.cause) }
		if err := o.Check(t.Context()); !errors.Is(err, ErrUnavailable) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%v, want %s", err, c.want)
		}
	}
}

func TestRespond_RefusesQueryOfLaterRelease(t *testing.T) {
	if err := Respond(t.Context(), io.Discard, "later", Query[int]{Name: "known"}); err == nil {
		t.Error("no error")
	}
}

package relay

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"time"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

// QueryFlag makes a command print the result of one named query, instead of doing its work.
const QueryFlag = "query"

// Observer reaches the members through any instance, for a command that stays on this machine
// because it needs the caller's AWS permissions. The instance keeps only a key, so it may be
// replaced meanwhile.
type Observer struct {
	Args      []string                                // the command line of a query without its own
	Instance  string                                  // is tried first, and becomes the last one that has responded
	Instances func(context.Context) ([]string, error) // that are running now
	Shell     Shell

	dir   string // instead of [jobsDir]
	offer offer  // the last one, which saves an exchange in each poll
}

// offer is a public key of an instance.
type offer struct {
	instance, key string
	expires       time.Time // on the wall clock, which continues while a laptop sleeps
}

// Check returns [ErrUnavailable] unless an instance accepts queries.
func (o *Observer) Check(ctx context.Context) error {
	// With --help, only the flags are checked.
	_, err := o.run(ctx, o.Args, "--"+QueryFlag+"=check", "--help")
	if err != nil {
		return fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	return nil
}

// run returns the output of the first instance on which the command succeeds, or the first error.
func (o *Observer) run(ctx context.Context, line []string, flags ...string) (output []byte, firstErr error) {
	query := call(slices.Concat([]string{"query"}, line, flags)...)
	succeeds := func(instance string) bool {
		text, err := o.ask(ctx, instance, query)
		if err == nil {
			output, err = unpack(text)
		}
		if err != nil && firstErr == nil {
			firstErr = cmp.Or(olderRelease(ctx, o.Shell, instance, err.Error()), fmt.Errorf("%s: %w", instance, err))
		}
		return err == nil
	}
	tried := o.Instance
	if tried != "" && succeeds(tried) {
		return output, nil
	}
	o.Instance = ""
	running, err := o.Instances(ctx)
	for _, instance := range running {
		if instance != tried && succeeds(instance) {
			o.Instance = instance
			return output, nil
		}
	}
	return nil, cmp.Or(firstErr, err, errors.New("no instance is running"))
}

// ask runs a query on one instance, with its words encrypted for a key of that instance.
func (o *Observer) ask(ctx context.Context, instance, query string) (string, error) {
	c := channel{shell: o.Shell, instance: instance}
	prelude := fmt.Sprintf("jobs=%s lease=%d\n%s", cli.Quote(cmp.Or(o.dir, jobsDir)), defaultLease/time.Second, functions)
	if now := time.Now().Round(0); o.offer.instance != instance || now.After(o.offer.expires) {
		text, err := c.run(ctx, prelude, call("offer_key"))
		if err != nil {
			return "", err
		}
		o.offer = offer{instance: instance, key: valueOf(text, "key"), expires: now.Add(defaultLease / 2)}
	}
	text, err := sealCalls("unseal", o.offer.key, query)
	if err == nil {
		text, err = c.run(ctx, prelude, text)
	}
	if err != nil {
		o.offer = offer{} // a reboot deletes the private key
		return "", err
	}
	if name := valueOf(text, "answer"); name != "" {
		return c.collect(ctx, prelude, name, valueOf(text, "parts"))
	}
	return text, nil
}

// mostParts of an answer are read well within its lease. They hold about 500 KB, compressed.
const mostParts = 40

// collect reads an answer that is longer than the 24,000 characters of a response.
func (c *channel) collect(ctx context.Context, prelude, name, parts string) (text string, err error) {
	n, err := strconv.Atoi(parts)
	if err != nil || n > mostParts {
		return "", fmt.Errorf("the answer has %s parts, and at most %d pass through Systems Manager: run the command on an instance", parts, mostParts)
	}
	for i := range n {
		part, err := c.run(ctx, prelude, call("answer_part", name, strconv.Itoa(i)))
		if err != nil {
			return "", err
		}
		text += part
	}
	return text, nil
}

// Query is a request to the members that is safe to repeat. Its name and the JSON fields of T pass
// between releases, so they must stay.
type Query[T any] struct {
	Name string
	Line []string // the command that responds to it; nil for the one that asks
	Run  func(context.Context) (T, error)
}

// Through runs the query on an instance.
func (q Query[T]) Through(ctx context.Context, o *Observer) (result T, err error) {
	line := q.Line
	if line == nil {
		line = o.Args
	}
	output, err := o.run(ctx, line, "--"+QueryFlag+"="+q.Name)
	if err != nil {
		return result, err
	}
	if err := json.Unmarshal(output, &result); err != nil {
		return result, fmt.Errorf("unexpected response from %s: %w", o.Instance, err)
	}
	return result, nil
}

// Responder is a [Query] with any type of result.
type Responder interface {
	name() string
	result(context.Context) (any, error)
}

func (q Query[T]) name() string { return q.Name }

func (q Query[T]) result(ctx context.Context) (any, error) { return q.Run(ctx) }

// Respond is the instance's side of [Query.Through]. It prints the result of the named query.
func Respond(ctx context.Context, out io.Writer, name string, queries ...Responder) error {
	i := slices.IndexFunc(queries, func(q Responder) bool { return q.name() == name })
	if i < 0 {
		return fmt.Errorf("%s %q", noQuery, name)
	}
	result, err := queries[i].result(ctx)
	if err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(result)
}

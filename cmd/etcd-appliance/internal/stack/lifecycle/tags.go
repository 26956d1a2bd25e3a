package lifecycle

import (
	"context"
	"maps"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"

	"github.com/etcd-appliance/etcd-appliance/cmd/internal/cli"
)

// withTags returns the tags of a stack after assignments of the form KEY=VALUE. KEY= removes a tag.
func withTags(tags []types.Tag, assignments []string) ([]types.Tag, error) {
	tags = slices.Clone(tags)
	for _, text := range assignments {
		key, value, hasValue := strings.Cut(text, "=")
		if key == "" || !hasValue || key == inheritedTag || strings.HasPrefix(strings.ToLower(key), "aws:") {
			return nil, cli.UsageError(refuse("use KEY=VALUE, such as team=platform", "flag --tag: %q cannot be set", text))
		}
		tags = slices.DeleteFunc(tags, func(t types.Tag) bool { return aws.ToString(t.Key) == key })
		if value != "" {
			tags = append(tags, types.Tag{Key: &key, Value: &value})
		}
	}
	return tags, nil
}

// operatorsTags returns the values of all tags but the program's own.
func operatorsTags(tags []types.Tag) map[string]string {
	values := map[string]string{}
	for _, t := range tags {
		values[aws.ToString(t.Key)] = aws.ToString(t.Value)
	}
	delete(values, inheritedTag)
	return values
}

func (u *update) planTags(context.Context) (err error) {
	var removals []string
	if u.request.IsWhole {
		for key := range operatorsTags(u.stack.Tags) {
			removals = append(removals, key+"=")
		}
	}
	u.tags, err = withTags(u.stack.Tags, append(removals, u.request.Tags...))
	return err
}

func (u *update) changesTags() bool {
	return !maps.Equal(operatorsTags(u.stack.Tags), operatorsTags(u.tags))
}

func (s *Session) describeTags(from, to []types.Tag) {
	before, after := operatorsTags(from), operatorsTags(to)
	all := maps.Clone(before)
	maps.Copy(all, after)
	for _, key := range slices.Sorted(maps.Keys(all)) {
		s.Sets("tag", key, before[key], after[key])
		if after[key] == "" {
			s.Show("Removes", "the tag %s", key)
		} else if after[key] != before[key] {
			s.Show("Tag", "%s=%s", key, after[key])
		}
	}
}

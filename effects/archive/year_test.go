package archive

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

// yearOld is S3 after a year of one write a second, with the lifecycle rules of the template.
type yearOld struct {
	S3
	names []string
	mu    sync.Mutex // listings run in parallel
	lists int
}

func (y *yearOld) ListObjectsV2(_ context.Context, in *s3.ListObjectsV2Input, _ ...func(*s3.Options)) (*s3.ListObjectsV2Output, error) {
	y.mu.Lock()
	defer y.mu.Unlock()
	y.lists++
	if in.Delimiter != nil {
		return &s3.ListObjectsV2Output{CommonPrefixes: []types.CommonPrefix{{Prefix: aws.String(*in.Prefix + "c/")}}}, nil
	}
	out := &s3.ListObjectsV2Output{}
	i, _ := slices.BinarySearch(y.names, max(*in.Prefix, aws.ToString(in.StartAfter), aws.ToString(in.ContinuationToken))+"\x00")
	for ; i < len(y.names) && strings.HasPrefix(y.names[i], *in.Prefix) && len(out.Contents) < 1000; i++ {
		out.Contents, out.NextContinuationToken = append(out.Contents, types.Object{Key: &y.names[i]}), &y.names[i]
	}
	out.IsTruncated = aws.Bool(len(out.Contents) == 1000)
	return out, nil
}

func (y *yearOld) GetObject(_ context.Context, in *s3.GetObjectInput, _ ...func(*s3.Options)) (*s3.GetObjectOutput, error) {
	if _, found := slices.BinarySearch(y.names, *in.Key); !found {
		return nil, &types.NoSuchKey{}
	}
	first, _ := strconv.ParseInt(strings.TrimSuffix(path.Base(*in.Key), ".zst"), 10, 64)
	o, err := (&body{}).object(&EventsHeader{First: first, Last: first + 4, Since: 2, Times: []Mark{{Second: first, Revision: first + 4}}})
	return &s3.GetObjectOutput{Body: io.NopCloser(bytes.NewReader(o.head))}, err
}

func TestHistories_ListsYearInFewRequests(t *testing.T) {
	const day, year = 86400, 365 * 86400
	y := &yearOld{}
	for second := int64(5); second < year; second += 5 {
		if second%day == 0 {
			y.names = append(y.names, snapshotName(keptDir, "c", second, time.Unix(second, 0)))
		} else if second%3600 == 0 && second > year-7*day {
			y.names = append(y.names, snapshotName(hourlyDir, "c", second, time.Unix(second, 0)))
		}
		if second >= year-36*day {
			y.names = append(y.names, eventsName("c", second))
		}
	}
	slices.Sort(y.names)
	list, err := Histories(t.Context(), &Bucket{S3: y})
	if err != nil {
		t.Fatal(err)
	}
	result := fmt.Sprintf("%d LIST requests find %v", y.lists, list[0].Runs)
	if runs := list[0].Runs; y.lists > 30 || len(runs) != 1 || runs[0].First != year-36*day || runs[0].Last != year-1 {
		t.Error(result)
	}
	t.Log(result)
}

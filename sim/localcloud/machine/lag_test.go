package machine_test

import (
	"context"
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/etcd-appliance/etcd-appliance/effects/writelog"
)

// lagMeter observes how far the bucket is behind the writes that a client has seen acknowledged. It
// reads the objects as docs/dev/archive-format.md describes them, and asks no daemon.
type lagMeter struct {
	client         *s3.Client
	bucket, events string
	log            *writelog.Log

	newest   string // the name of the newest object with events
	archived int64  // the last revision of that object
	waiting  []acknowledged
}

// acknowledged is a revision that the cluster had at a time.
type acknowledged struct {
	revision int64
	by       time.Time
}

func (s *shop) lagMeter(t *testing.T) *lagMeter {
	outputs := s.stackNow(t).Outputs
	location := outputs[slices.IndexFunc(outputs, func(o types.Output) bool { return *o.OutputKey == "Archive" })].OutputValue
	bucket, prefix, _ := strings.Cut(strings.TrimPrefix(*location, "s3://"), "/")
	return &lagMeter{client: s3Client(), bucket: bucket, events: prefix + "/events/", log: &s.log}
}

// lag returns the age of the oldest write that the bucket lacks. The age counts from the first call
// after the write, so the result is too low by up to the time between two calls.
func (m *lagMeter) lag(ctx context.Context) (time.Duration, error) {
	now := time.Now()
	if writes := m.log.Writes(); len(writes) > 0 {
		m.waiting = append(m.waiting, acknowledged{writes[len(writes)-1].Revision, now})
	}
	if err := m.readNewest(ctx); err != nil {
		return 0, err
	}
	m.waiting = slices.DeleteFunc(m.waiting, func(a acknowledged) bool { return a.revision <= m.archived })
	if len(m.waiting) == 0 {
		return 0, nil
	}
	return now.Sub(m.waiting[0].by), nil
}

func (m *lagMeter) readNewest(ctx context.Context) error {
	newest := m.newest
	for pages := s3.NewListObjectsV2Paginator(m.client, &s3.ListObjectsV2Input{Bucket: &m.bucket, Prefix: &m.events, StartAfter: &m.newest}); pages.HasMorePages(); {
		page, err := pages.NextPage(ctx)
		if err != nil {
			return err
		}
		for _, object := range page.Contents {
			newest = *object.Key
		}
	}
	if newest == m.newest {
		return nil
	}
	object, err := m.client.GetObject(ctx, &s3.GetObjectInput{Bucket: &m.bucket, Key: &newest, Range: aws.String("bytes=8-65535")}) // the JSON header follows the frame's magic number and size
	if err != nil {
		return err
	}
	defer object.Body.Close()
	var header struct{ Last int64 }
	if err := json.NewDecoder(object.Body).Decode(&header); err != nil {
		return err
	}
	m.newest, m.archived = newest, header.Last
	return nil
}

package archive

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/smithy-go"
	"github.com/rs/zerolog"
)

// A new cluster is at revision 1 and has no records.
func TestWriter_ArchivesClusterBeforeItsFirstWrite(t *testing.T) {
	inBubble(t, func(b *bench) {
		w, stop := b.run()
		time.Sleep(time.Minute)
		if f := w.Facts(); f.Err != nil || f.Snapshot.Name == "" {
			t.Errorf("the snapshot %+v, error %v", f.Snapshot, f.Err)
		}
		b.write(5, time.Second)
		stop()
		b.restores(2, b.etcd.revision())
	})
}

// No writer may delete an object, nor replace it. So one that cannot be read must not stop the archive.
func TestWriter_ContinuesAfterUnreadableObjects(t *testing.T) {
	for _, dir := range []string{keptDir, eventsDir} {
		t.Run(dir, func(t *testing.T) {
			inBubble(t, func(b *bench) {
				b.write(3, 0)
				_, stop := b.run()
				time.Sleep(time.Second)
				b.write(10, 6*time.Second)
				stop()
				last := ""
				for _, name := range b.store.names() {
					if strings.HasPrefix(name, dir) {
						last = name
					}
				}
				b.store.objects[last] = []byte("zst")
				_, stop = b.run()
				time.Sleep(10 * time.Second)
				from := b.etcd.revision()
				b.write(10, 6*time.Second)
				stop()
				b.restores(from, b.etcd.revision())
			})
		})
	}
}

type clockAhead struct {
	SystemClock
	by time.Duration
}

func (c clockAhead) Now() time.Time { return time.Now().Add(c.by) }

func TestWriter_IgnoresSnapshotsFromTheFuture(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.write(3, 0)
		_, stop := b.run(func(c *Config) { c.Clock = clockAhead{by: 90 * 24 * time.Hour} })
		time.Sleep(time.Minute)
		stop()
		_, stop = b.run()
		b.write(3*24, time.Hour)
		stop()
		b.expire(eventsDir, b.etcd.revision()-30)
		b.restores(b.etcd.revision()-5, b.etcd.revision())
	})
}

func TestPlan_RefusesMomentInGap(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.write(3, 0)
		_, stop := b.run()
		time.Sleep(time.Second)
		b.write(10, time.Second)
		stop()
		began, middle := time.Now(), time.Now().Add(30*time.Minute)
		b.write(60, time.Minute) // without an archive
		b.etcd.compacted = b.etcd.revision() - 2
		ended := time.Now()
		_, stop = b.run()
		time.Sleep(time.Minute)
		b.write(10, time.Second)
		stop()
		p, err := NewPlan(b.Context(), b.store, Target{Time: middle})
		if e := (*InexactError)(nil); !errors.As(err, &e) || e.Before.Sub(began).Abs() > time.Second || e.After.Sub(ended).Abs() > 10*time.Second {
			t.Errorf("the revisions from %v to %v are missing: the plan %+v, error %v", began, ended, p, err)
		}
		gaps := 0
		err = Changes(b.Context(), b.store, "", middle, func(r Revision) error {
			if r.Header.Gap {
				gaps++
			}
			return nil
		})
		if err != nil || gaps != 1 {
			t.Errorf("the history has %d gaps, error %v", gaps, err)
		}
	})
}

func TestPlan_LacksNothingBeforeGap(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.write(3, 0)
		_, stop := b.run()
		time.Sleep(time.Second)
		began := time.Now()
		b.write(60, time.Second)
		stop()
		b.write(20, 0) // without an archive
		b.etcd.compacted = b.etcd.revision() - 2
		_, stop = b.run()
		time.Sleep(time.Minute)
		stop()
		for second := range 59 {
			at := began.Add(time.Duration(second) * time.Second)
			if p, err := NewPlan(b.Context(), b.store, Target{Time: at}); err != nil || p.Gap {
				t.Errorf("%d s: the plan %+v, error %v", second, p, err)
			}
		}
	})
}

type countLines struct{ n int }

func (c *countLines) Write(p []byte) (int, error) {
	c.n++
	return len(p), nil
}

func TestWriter_TwoWritersLogLittle(t *testing.T) {
	inBubble(t, func(b *bench) {
		b.write(3, 0)
		var log countLines
		logger := zerolog.New(zerolog.SyncWriter(&log))
		_, stop1 := b.run(func(c *Config) { c.Log = logger })
		time.Sleep(1700 * time.Millisecond)
		_, stop2 := b.run(func(c *Config) { c.Log = logger })
		b.write(3600, time.Second)
		stop1()
		stop2()
		if log.n > 150 {
			t.Errorf("two writers have logged %d lines in an hour", log.n)
		}
	})
}

// interruptedS3 breaks the first connection, and refuses the next request.
type interruptedS3 struct {
	S3
	data string
	n    int
}

func (f *interruptedS3) GetObject(_ context.Context, in *s3.GetObjectInput, _ ...func(*s3.Options)) (*s3.GetObjectOutput, error) {
	switch f.n++; f.n {
	case 1:
		return &s3.GetObjectOutput{Body: io.NopCloser(io.MultiReader(strings.NewReader(f.data[:10]), failingReader{}))}, nil
	case 2:
		return nil, errors.New("503 SlowDown")
	}
	if aws.ToString(in.Range) != "bytes=10-" {
		return nil, errors.New("it asks for " + aws.ToString(in.Range))
	}
	return &s3.GetObjectOutput{Body: io.NopCloser(strings.NewReader(f.data[10:]))}, nil
}

type failingReader struct{}

func (failingReader) Read([]byte) (int, error) { return 0, io.ErrUnexpectedEOF }

func TestBucket_ContinuesInterruptedDownload(t *testing.T) {
	inBubble(t, func(b *bench) {
		f := &interruptedS3{data: "a snapshot of many gigabytes"}
		r, err := (&Bucket{S3: f, Name: "x"}).Get(b.Context(), "y")
		if err != nil {
			t.Fatal(err)
		}
		if got, err := io.ReadAll(r); err != nil || string(got) != f.data {
			t.Errorf("got %q after %d requests: %v", got, f.n, err)
		}
	})
}

// conflictingS3 refuses the first request, as S3 does while another one for the same name is not finished.
type conflictingS3 struct {
	S3
	n int
}

func (f *conflictingS3) PutObject(context.Context, *s3.PutObjectInput, ...func(*s3.Options)) (*s3.PutObjectOutput, error) {
	if f.n++; f.n == 1 {
		return nil, &smithy.GenericAPIError{Code: "ConditionalRequestConflict"}
	}
	return &s3.PutObjectOutput{}, nil
}

func TestBucket_RepeatsRequestAfterConflict(t *testing.T) {
	f := &conflictingS3{}
	if err := (&Bucket{S3: f, Name: "x"}).Create(t.Context(), "y", strings.NewReader("z")); err != nil || f.n != 2 {
		t.Errorf("%d requests, error %v", f.n, err)
	}
}

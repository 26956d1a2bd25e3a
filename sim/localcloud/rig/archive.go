package rig

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/etcd-appliance/etcd-appliance/effects/clusterview"
)

// archiveBucket is the bucket of [Options.Archive].
const archiveBucket = "backups"

func (r *Rig) archiveArgs() []string {
	if !r.options.Archive {
		return nil
	}
	return []string{"--archive=" + r.archiveURL()}
}

func (r *Rig) archiveURL() string { return "s3://" + archiveBucket + "/" + r.options.Group }

// Archived waits until everything that was written before the call is archived.
func (r *Rig) Archived(ctx context.Context) error {
	written := time.Now()
	for {
		until, err := ArchivedUntil(ctx, r.Look(ctx))
		if until.After(written) {
			return nil
		}
		select {
		case <-ctx.Done():
			return fmt.Errorf("wait for the archive, which is complete up to %s: %w", until, errors.Join(err, context.Cause(ctx)))
		case <-time.After(100 * time.Millisecond):
		}
	}
}

// ArchivedUntil returns the time before which everything is archived, as the leader's daemon reports it.
func ArchivedUntil(ctx context.Context, v *clusterview.View) (until time.Time, err error) {
	leader, found := v.Leader()
	if !found {
		return until, errors.New("no leader")
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+StatusAddress(&leader)+"/status", nil)
	if err != nil {
		return until, err
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return until, err
	}
	defer response.Body.Close()
	var status struct{ Archive struct{ Complete time.Time } }
	err = json.NewDecoder(response.Body).Decode(&status)
	return status.Archive.Complete, err
}

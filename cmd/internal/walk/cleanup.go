package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	cfn "github.com/aws/aws-sdk-go-v2/service/cloudformation"
	"github.com/aws/aws-sdk-go-v2/service/cloudformation/types"
	logs "github.com/aws/aws-sdk-go-v2/service/cloudwatchlogs"
	"github.com/aws/aws-sdk-go-v2/service/s3"
)

var errUnlisted = errors.New("list what remains")

// cleanUp deletes what any run has left, in whatever state, and returns what remains. It keeps no
// state, so it can be repeated.
func (w *walk) cleanUp(ctx context.Context) (leftovers, error) {
	left, err := w.leftovers(ctx)
	if err == nil && left.needsCleanup() {
		w.say("\n== Cleaning up. Ctrl-C now leaves resources that cost money, until you run the command again.")
		// The members cost the most, so they go even if the host cannot.
		err = errors.Join(w.deleteHost(ctx), w.deleteCluster(ctx))
		if err == nil {
			err = w.deleteStrays(ctx)
		}
	}
	if err == nil && !w.hadReleases { // S3 refuses if another cluster has a release there by now
		_, err = w.s3().DeleteBucket(ctx, &s3.DeleteBucketInput{Bucket: aws.String(w.releases()), ExpectedBucketOwner: &w.account})
		err = unless(err, "NoSuchBucket", "BucketNotEmpty")
	}
	listing, cancel := context.WithTimeout(context.WithoutCancel(ctx), time.Minute)
	defer cancel()
	left, listErr := w.leftovers(listing)
	switch {
	case listErr != nil:
		err = errors.Join(err, fmt.Errorf("%w: %w", errUnlisted, listErr))
	case err == nil && left.needsCleanup():
		err = broken("resources remain")
	}
	if err != nil {
		return left, fmt.Errorf("clean up: %w", err)
	}
	return left, nil
}

func (w *walk) deleteHost(ctx context.Context) error {
	stacks, err := w.ownStacks(ctx)
	host := live(stacks, hostName)
	if host == nil {
		return err
	}
	w.say("Deleting the stack %s.", hostName)
	if _, err := cfn.NewFromConfig(w.aws).DeleteStack(ctx, &cfn.DeleteStackInput{StackName: host.StackId}); err != nil {
		return err
	}
	if err := sleep(ctx, poll); err != nil { // a read can still show the state before
		return err
	}
	if host, err = w.awaitStack(ctx, *host.StackId); err == nil && host.StackStatus != types.StackStatusDeleteComplete {
		return errors.Join(broken("the stack of the host has ended in "+host.StackStatus), w.faultsOf(ctx, host))
	}
	return err
}

func (w *walk) deleteCluster(ctx context.Context) error {
	stacks, err := w.ownStacks(ctx)
	if !slices.ContainsFunc(stacks, func(s *types.Stack) bool { return *s.StackName == name }) {
		return err
	}
	// CloudFormation deletes no stack during an update. The rollback of a broken cluster can fail and
	// still end the update, so only delete decides.
	if s := live(stacks, name); s != nil && isUpdating(s.StackStatus) {
		if err := w.expect(ctx, "y", 0, "", "update", name, "--cancel"); err != nil {
			w.say("%v", err)
		}
	}
	return w.expect(ctx, name, 0, "", "delete", name, "--purge")
}

// deleteStrays deletes what a create has left that was interrupted before its stack existed.
func (w *walk) deleteStrays(ctx context.Context) error {
	keys, err := w.uploads(ctx)
	for _, key := range keys {
		_, failed := w.s3().DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: aws.String(w.releases()), Key: &key, ExpectedBucketOwner: &w.account})
		err = errors.Join(err, failed)
	}
	_, failed := logs.NewFromConfig(w.aws).DeleteLogGroup(ctx, &logs.DeleteLogGroupInput{LogGroupName: aws.String(logGroup)})
	return errors.Join(err, unless(failed, "ResourceNotFoundException"))
}

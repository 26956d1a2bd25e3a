package awsclient

import (
	"context"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
)

// rereadAfter is how long keys from a credentials file are used.
const rereadAfter = 10 * time.Second

// rotating follows a credentials file. The SDK reads it once, and takes its keys as valid forever.
type rotating struct {
	aws.CredentialsProvider

	mu   sync.Mutex
	read time.Time
	keys aws.Credentials
}

// Retrieve implements [aws.CredentialsProvider].
func (r *rotating) Retrieve(ctx context.Context) (aws.Credentials, error) {
	first, err := r.CredentialsProvider.Retrieve(ctx)
	file, fromFile := strings.CutPrefix(first.Source, "SharedConfigCredentials: ")
	if err != nil || !fromFile {
		return first, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.read.IsZero() {
		r.keys, r.read = first, time.Now()
	}
	if time.Since(r.read) >= rereadAfter {
		r.read = time.Now()
		if keys := readKeys(ctx, file); keys.HasKeys() { // else the file may be half written
			r.keys = keys
		}
	}
	return r.keys, nil
}

func readKeys(ctx context.Context, file string) aws.Credentials {
	profile := config.DefaultSharedConfigProfile
	if env, err := config.NewEnvConfig(); err == nil && env.SharedConfigProfile != "" {
		profile = env.SharedConfigProfile
	}
	shared, _ := config.LoadSharedConfigProfile(ctx, profile, func(o *config.LoadSharedConfigOptions) { // no keys after an error
		o.ConfigFiles, o.CredentialsFiles = []string{file}, []string{file}
	})
	return shared.Credentials
}

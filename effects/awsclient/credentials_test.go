package awsclient

import (
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

func TestSettings_FollowRotatedCredentialsFile(t *testing.T) {
	file := filepath.Join(t.TempDir(), "credentials")
	for name, value := range map[string]string{
		"AWS_SHARED_CREDENTIALS_FILE": file, "AWS_PROFILE": "backup", "AWS_REGION": "eu-central-1",
		"AWS_ACCESS_KEY_ID": "", "AWS_SECRET_ACCESS_KEY": "", "AWS_EC2_METADATA_DISABLED": "true",
	} {
		t.Setenv(name, value)
	}
	write := func(id string) {
		os.WriteFile(file, []byte("[backup]\naws_secret_access_key = secret\naws_access_key_id = "+id+"\n"), 0o600)
	}
	synctest.Test(t, func(t *testing.T) {
		write("first")
		settings, err := Settings(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		for _, step := range [][2]string{{"first", "first"}, {"second", "second"}, {"", "second"}} {
			write(step[0])
			time.Sleep(rereadAfter)
			if keys, err := settings.Credentials.Retrieve(t.Context()); err != nil || keys.AccessKeyID != step[1] {
				t.Errorf("the file has %q, and requests use %q: %v", step[0], keys.AccessKeyID, err)
			}
		}
	})
}

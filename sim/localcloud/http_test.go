package localcloud

import (
	"net/url"
	"testing"
	"time"
)

func TestPresigned_Expires(t *testing.T) {
	query := url.Values{"X-Amz-Credential": {"you/20270105/eu-central-1/s3/aws4_request"}, "X-Amz-Date": {"20270105T120000Z"}, "X-Amz-Expires": {"3600"}}
	signed := time.Date(2027, 1, 5, 12, 0, 0, 0, time.UTC)
	if !scope.MatchString(presigned(query, signed.Add(time.Hour))) || presigned(query, signed.Add(time.Hour+time.Second)) != "" {
		t.Error("the URL must be valid for exactly an hour")
	}
}

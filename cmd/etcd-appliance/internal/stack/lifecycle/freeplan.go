package lifecycle

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	v4 "github.com/aws/aws-sdk-go-v2/aws/signer/v4"
)

// hasFreePlan calls GetAccountPlanState, which has one endpoint and takes no input
// (https://docs.aws.amazon.com/aws-cost-management/latest/APIReference/API_freetier_GetAccountPlanState.html).
func (s *Session) hasFreePlan(ctx context.Context) (bool, error) {
	const body = "{}"
	endpoint := cmp.Or(aws.ToString(s.aws.BaseEndpoint), "https://freetier.us-east-1.api.aws")
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, endpoint, strings.NewReader(body))
	if err != nil {
		return false, err
	}
	request.Header.Set("Content-Type", "application/x-amz-json-1.0")
	request.Header.Set("X-Amz-Target", "AWSFreeTierService.GetAccountPlanState")
	request.Header.Set("User-Agent", "app/"+s.aws.AppID)
	credentials, err := s.aws.Credentials.Retrieve(ctx)
	if err != nil {
		return false, err
	}
	sum := sha256.Sum256([]byte(body))
	if err := v4.NewSigner().SignHTTP(ctx, credentials, request, hex.EncodeToString(sum[:]), "freetier", "us-east-1", time.Now()); err != nil {
		return false, err
	}
	response, err := s.aws.HTTPClient.Do(request)
	if err != nil {
		return false, err
	}
	defer func() { _ = response.Body.Close() }()
	var out struct {
		Plan    string `json:"accountPlanType"`
		Error   string `json:"__type"`
		Message string `json:"message"`
	}
	err = json.NewDecoder(response.Body).Decode(&out)
	switch {
	case strings.HasSuffix(out.Error, "ResourceNotFoundException"): // the account is older than the plans
		return false, nil
	case response.StatusCode != http.StatusOK:
		return false, fmt.Errorf("freetier:GetAccountPlanState: %s", cmp.Or(out.Message, response.Status))
	}
	return out.Plan == "FREE", err
}

package access

import (
	"context"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/ext/queuewire"
)

// tokenExpiringAt is a controller that creates such a token for every request.
type tokenExpiringAt int64

func (e tokenExpiringAt) Request(context.Context, kmsg.Request) (kmsg.Response, error) {
	return &kmsg.CreateDelegationTokenResponse{TokenID: "id", ExpiryTimestamp: int64(e)}, nil
}

func TestCreateKey_RefusesATokenThatExpires(t *testing.T) {
	if k, err := CreateKey(t.Context(), tokenExpiringAt(queuewire.NeverMs), "shop"); err != nil || k.ID != "id" {
		t.Errorf("from Sluice: %+v, %v", k, err)
	}
	if k, err := CreateKey(t.Context(), tokenExpiringAt(86_400_000), "shop"); err == nil || !strings.Contains(err.Error(), "would expire") {
		t.Errorf("from Apache Kafka: %+v, %v", k, err)
	}
}

package quotas_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/internal/brokertest"
	"sluice/internal/client/quotas"
)

func TestAlterAndDescribe(t *testing.T) {
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		ctx := w.Context()
		alice := quotas.Entity{"user": new("alice")}
		anyClient := quotas.Entity{"user": new("alice"), "client-id": nil}
		w.Must(quotas.Alter(ctx, w.Kafka, alice, map[string]float64{"producer_byte_rate": 1, "consumer_byte_rate": 2}, nil))
		w.Must(quotas.Alter(ctx, w.Kafka, anyClient, map[string]float64{"request_percentage": 3}, nil))
		w.Must(quotas.Alter(ctx, w.Kafka, alice, nil, []string{"consumer_byte_rate"}))
		w.Equal(fmt.Sprint(quotas.Describe(ctx, w.Kafka, quotas.Filter{Entity: alice})),
			`[{user "alice" map[producer_byte_rate:1]} {user "alice", default client-id map[request_percentage:3]}] <nil>`)

		err := quotas.Alter(ctx, w.Kafka, alice, map[string]float64{"consumer_byte_rate": 1, "unknown": 1}, nil)
		w.Equal(errors.Is(err, kerr.InvalidRequest), "true")
		w.Equal(fmt.Sprint(quotas.Keys(ctx, w.Kafka, alice)), "[producer_byte_rate] <nil>")
	})
}

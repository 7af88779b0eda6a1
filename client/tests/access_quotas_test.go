package tests

import (
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/brokertest"
	"sluice/client/access"
)

func TestAlterAndDescribe(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		ctx := w.Context()
		alice := access.Entity{"user": new("alice")}
		anyClient := access.Entity{"user": new("alice"), "client-id": nil}
		w.Must(access.AlterQuotas(ctx, w.Kafka, alice, map[string]float64{"producer_byte_rate": 1, "consumer_byte_rate": 2}, nil))
		w.Must(access.AlterQuotas(ctx, w.Kafka, anyClient, map[string]float64{"request_percentage": 3}, nil))
		w.Must(access.AlterQuotas(ctx, w.Kafka, alice, nil, []string{"consumer_byte_rate"}))
		w.Equal(fmt.Sprint(access.DescribeQuotas(ctx, w.Kafka, access.QuotaFilter{Entity: alice})),
			`[{user "alice" map[producer_byte_rate:1]} {user "alice", default client-id map[request_percentage:3]}] <nil>`)

		err := access.AlterQuotas(ctx, w.Kafka, alice, map[string]float64{"consumer_byte_rate": 1, "unknown": 1}, nil)
		w.Equal(errors.Is(err, kerr.InvalidRequest), "true")
		w.Equal(fmt.Sprint(access.QuotaKeys(ctx, w.Kafka, alice)), "[producer_byte_rate] <nil>")
	})
}

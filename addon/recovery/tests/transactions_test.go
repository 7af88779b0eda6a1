package tests

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/recovery"
	"sluice/broker/brokertest"
)

func TestRecover_AbortsNoTransactionOfATopicThatMayBeACopy(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		cluster := recovery.Cluster{Timeout: time.Minute, Connect: func(context.Context) (*kgo.Client, error) { return w.Kafka, nil }}
		look := func() string {
			p, err := cluster.Plan(w.Context())
			w.Must(err)
			return describePlan(p)
		}
		w.Must(w.Admin.CreateTopics(w.Context(), 1, 1, nil, "live", "t"))
		w.Deny(kadm.NewACLs().Topics("live").Operations(kadm.OpDescribeConfigs))
		w.Begin("running", "live")
		w.Hang("t", 4711)
		w.Contains(look(), "abort the transactions")

		w.Deny(kadm.NewACLs().Topics("t").Operations(kadm.OpDescribeConfigs))
		w.Contains(look(), "may read the topics and their configs")
		w.Equal(strings.Contains(look(), "abort the transactions"), "false")
	}, append([]string{"transaction.partition.verification.enable=false"}, brokertest.WithAuthorizer...)...)
}

package tests

import (
	"context"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// A thread count that was changed in several steps still applies after a restart, however far it is
// from the static value (KAFKA-20890).
func TestDynamicConfig_SurvivesARestart(t *testing.T) {
	t.Parallel()
	runLossCluster(t, "1", []int32{1}, func(c *lossCluster) {
		c.withClient(func(ctx context.Context, cl *kgo.Client) {
			for _, value := range []string{"2", "4", "8"} {
				altered, err := kadm.NewClient(cl).AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "num.replica.fetchers", Value: &value}})
				c.Must(err)
				c.Must(altered[0].Err)
			}
		})
		c.shutDown(3)
		c.startApart(3)
		settings := c.Internals(3).Settings()
		if settings.NumReplicaFetchers != 8 {
			c.Errorf("%d fetchers after the restart", settings.NumReplicaFetchers)
		}
	})
}

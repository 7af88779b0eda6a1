package tests

import (
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/brokertest"
	"sluice/client/access"
)

func TestSetListAndDelete(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		ctx := w.Context()
		for _, name := range []string{"bob", "alice"} {
			w.Must(access.SetCredential(ctx, w.Kafka, access.Credential{User: name, Mechanism: kadm.ScramSha256, Iterations: 4096}, "secret"))
		}
		w.Equal(fmt.Sprint(access.ListCredentials(ctx, w.Kafka)), "[{alice SCRAM-SHA-256 4096} {bob SCRAM-SHA-256 4096}] <nil>")

		w.Must(access.DeleteCredential(ctx, w.Kafka, "alice", kadm.ScramSha256))
		w.Equal(fmt.Sprint(access.ListCredentials(ctx, w.Kafka, "alice", "bob")), "[{bob SCRAM-SHA-256 4096}] <nil>")
		w.Equal(errors.Is(access.DeleteCredential(ctx, w.Kafka, "bob", kadm.ScramSha512), kerr.ResourceNotFound), "true")
	})
}

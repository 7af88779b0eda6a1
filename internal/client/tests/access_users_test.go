package tests

import (
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker"
	"sluice/internal/brokertest"
	"sluice/internal/client/access"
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

func TestDeletionWarning_NamesTheTokensThatRemain(t *testing.T) {
	t.Parallel()
	config := broker.Config{Users: []broker.User{{Name: "shop", Password: "secret"}}, Overrides: map[string]string{"delegation.token.secret.key": "key"}}
	brokertest.RunWith(t, 1, config, func(w *brokertest.Cluster) {
		w.Must(w.Admin.CreateDelegationToken(w.Context(), kadm.CreateDelegationToken{Renewers: []kadm.Principal{{Name: "renewer"}}}))
		w.Converge()
		w.Contains(access.DeletionWarning(w.Context(), w.Kafka, "shop"), "user shop has 1 delegation token")
		w.Equal(access.DeletionWarning(w.Context(), w.Kafka, "renewer"), "")
	})
}

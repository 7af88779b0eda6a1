package tests

// Operations on more things than one request may change, or than are worth a request each.

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/brokertest"
	"sluice/client"
	"sluice/client/access"
	"sluice/client/offsets"
	"sluice/internal/auth/acl"
)

// Only the controller knows the default number of partitions, and so how many topics fit a request.
func TestCreateTopics_SplitsARefusedRequest(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		created, err := client.CreateTopics(w.Context(), w.Admin, true, -1, -1, nil, "a", "b", "c", "d", "e")
		w.Must(errors.Join(err, created.Error()))
		w.Equal(len(created), "5")

		created, err = client.CreateTopics(w.Context(), w.Admin, true, client.MaxChanges+1, -1, nil, "a")
		w.Must(err)
		w.Equal(errors.Is(created.Error(), kerr.PolicyViolation), "true")
	}, "num.partitions=4000")
}

func TestDeleteACLs_AFilterMatchesMoreThanARequestMayRemove(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		other := acl.Binding{Type: acl.Topic, Pattern: acl.Literal, Name: "t", Principal: "User:b", Host: "*", Operation: acl.Read, Permission: acl.Allow}
		bindings := []acl.Binding{other}
		for i := range client.MaxChanges + 1 {
			b := other
			b.Principal, b.Name = "User:a", fmt.Sprint("t", i)
			bindings = append(bindings, b)
		}
		w.Must(access.CreateACLs(w.Context(), w.Kafka, bindings))
		w.Converge()
		filter := acl.Everything()
		filter.Principal = new("User:a")
		deleted, err := access.DeleteACLs(w.Context(), w.Kafka, []acl.Filter{filter})
		w.Must(err)
		w.Equal(len(deleted), fmt.Sprint(client.MaxChanges+1))
		w.Converge()
		w.Equal(fmt.Sprint(access.DescribeACLs(w.Context(), w.Kafka, acl.Everything())), fmt.Sprint([]acl.Binding{other}, nil))
	}, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS")
}

// One fetch covers many partitions, and must not take a transaction's marker for a record.
func TestLastRecords_OfManyPartitions(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateTopic("t", client.Many)
		for p := range int32(client.Many) {
			w.SendTo("t", p, "a", "b", "c")
		}
		producer := w.Client(kgo.TransactionalID("x"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
		w.Must(producer.BeginTransaction())
		w.Must(producer.ProduceSync(w.Context(), &kgo.Record{Topic: "t", Partition: 3}).FirstErr())
		w.Must(producer.EndTransaction(w.Context(), kgo.TryCommit))
		w.Pass(time.Second)
		w.SendTo("t", 3, "d")

		from, err := offsets.Parse("-2", time.Now())
		w.Must(err)
		to, err := offsets.Parse("end", time.Now())
		w.Must(err)
		ranges, err := offsets.Span{From: from, To: to}.Resolve(w.Context(), w.Kafka, offsets.Selection{"t": nil})
		w.Must(err)
		w.Equal(fmt.Sprint(ranges["t"][0], ranges["t"][3], ranges["t"][9]), "{1 3} {3 6} {1 3}")
	})
}

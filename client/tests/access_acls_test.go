package tests

import (
	"errors"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/brokertest"
	"sluice/client/access"
	"sluice/internal/auth/acl"
)

func TestCreateMatchAndDelete(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		read := acl.Binding{
			Type: acl.Topic, Pattern: acl.Literal, Name: "t", Principal: "User:a", Host: "*", Operation: acl.Read, Permission: acl.Allow,
		}
		write, invalid := read, read
		write.Operation = acl.Write
		invalid.Principal = "untyped"
		created, err := access.CreateACLs(w.Context(), w.Kafka, []acl.Binding{read, invalid, write})
		w.Equal(created, fmt.Sprint([]acl.Binding{read, write}))
		w.Equal(errors.Is(err, kerr.InvalidRequest), "true")

		w.Equal(fmt.Sprint(access.MatchingACLs(w.Context(), w.Kafka, []acl.Filter{acl.Everything(), read.Filter()})), fmt.Sprint(created, nil))
		w.Equal(fmt.Sprint(access.DeleteACLs(w.Context(), w.Kafka, []acl.Filter{read.Filter()})), fmt.Sprint([]acl.Binding{read}, nil))
		w.Equal(fmt.Sprint(access.DescribeACLs(w.Context(), w.Kafka, acl.Everything())), fmt.Sprint([]acl.Binding{write}, nil))
	}, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS")
}

func TestWithoutAnAuthorizer(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		_, err := access.DescribeACLs(w.Context(), w.Kafka, acl.Everything())
		w.Equal(errors.Is(err, kerr.SecurityDisabled), "true")
	})
}

package pipeline

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/backend"
	"sluice/broker/brokertest/apitest"
	"sluice/broker/security/audit"
	"sluice/broker/security/quota"
	"sluice/internal/auth/acl"
	"sluice/internal/clock"
	"sluice/protocol/logrecord"
	"sluice/replication/metadata"
)

// The times are virtual.
func TestForwardContext(t *testing.T) {
	for name, test := range map[string]struct{ clientLeaves, forwardingEnds time.Duration }{
		"the client sends and exits": {time.Millisecond, forwardGrace},
		"the client gives up":        {5 * forwardGrace, 5 * forwardGrace},
		"the client waits":           {2 * forwardTimeout, forwardTimeout},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			client, leave := context.WithTimeout(t.Context(), test.clientLeaves)
			defer leave()
			forwarding, cancel := forwardContext(client)
			defer cancel()
			<-forwarding.Done()
			if took := time.Since(began); took != test.forwardingEnds {
				t.Errorf("%s: forwarding ends after %v, want %v", name, took, test.forwardingEnds)
			}
		})
	}
}

func TestChannelFor_NamesTheClientIfTheControllerNeedsIt(t *testing.T) {
	for name, c := range map[string]struct {
		node   Node
		origin origin
		want   kmsg.Key
	}{
		"an open cluster":  {Node{}, originNetwork, kmsg.CreateTopics},
		"an authorizer":    {Node{Authorizer: apitest.Allowing()}, originNetwork, kmsg.Envelope},
		"an audit log":     {Node{Audit: new(audit.Log)}, originNetwork, kmsg.Envelope},
		"a mutation quota": {Node{Quotas: mutationQuotas(t)}, originNetwork, kmsg.Envelope},
		"the node itself":  {Node{Authorizer: apitest.Allowing()}, originInternal, kmsg.CreateTopics},
	} {
		var sent kmsg.Key
		h := &Pipeline{Node: c.node}
		h.Channel = backend.ChannelFunc(func(_ context.Context, request kmsg.Request) (kmsg.Response, error) {
			sent = kmsg.Key(request.Key())
			return request.ResponseKind(), errors.ErrUnsupported
		})
		h.hooks.BeforeForward = func(context.Context, kmsg.Request) {}
		client := anonymousClient(h)
		client.origin = c.origin
		_, err := h.ChannelFor(client).Request(t.Context(), apitest.CreateTopics())
		if !errors.Is(err, errors.ErrUnsupported) || sent != c.want {
			t.Errorf("%s: sent %s, %v", name, sent.Name(), err)
		}
	}
}

func TestPass_ExplainsAControllerThatKnowsNoGroups(t *testing.T) {
	h := &Pipeline{}
	h.hooks.BeforeForward = func(context.Context, kmsg.Request) {}
	h.Channel = backend.ChannelFunc(func(context.Context, kmsg.Request) (kmsg.Response, error) {
		return &kmsg.EnvelopeResponse{ErrorCode: kerr.PrincipalDeserializationFailure.Code}, nil
	})
	client := anonymousClient(h)
	client.Context = t.Context()
	client.Principal.Groups, _ = acl.NewGroups("ops")
	if _, err := h.Pass(client, apitest.CreateTopics()); !errors.Is(err, errControllerKnowsNoGroups) {
		t.Errorf("got %v", err)
	}
}

// mutationQuotas returns quotas that limit how fast every client creates partitions.
func mutationQuotas(t *testing.T) *quota.Enforcer {
	t.Helper()
	machine := metadata.NewMachine(metadata.Settings{})
	limit := &logrecord.ClientQuotaRecord{Entity: []logrecord.QuotaEntity{{EntityType: "user"}}, QuotaKey: "controller_mutation_rate", Value: 10}
	if err := machine.Replay(0, limit); err != nil {
		t.Fatal(err)
	}
	machine.Publish(1)
	quotas, err := quota.New(WithHandlers(t).Config().Quotas(), clock.System())
	if err != nil {
		t.Fatal(err)
	}
	quotas.Apply(machine.Image().ClientQuotas())
	return quotas
}

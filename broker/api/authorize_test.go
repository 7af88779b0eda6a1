package api

import (
	"errors"
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/auth/acl"
	"sluice/internal/broker/security/authz"
	"sluice/protocol/uuid"
)

// allowing returns an authorizer that allows anonymous clients these actions and no others.
func allowing(actions ...acl.Action) *authz.Authorizer {
	var index acl.Index
	for _, a := range actions {
		index = index.With(acl.Binding{
			Type: a.Type, Pattern: acl.Literal, Name: a.Name, Principal: "User:ANONYMOUS", Host: "*", Operation: a.Operation, Permission: acl.Allow,
		})
	}
	authorizer := authz.New(acl.Policy{}, nil)
	authorizer.Load(func() *acl.Index { return &index })
	return authorizer
}

// createInternally creates topics on the node's own behalf, which needs no ACL.
func createInternally(t *testing.T, h *Handlers, topics ...kmsg.CreateTopicsRequestTopic) {
	t.Helper()
	response, err := h.channel(t.Context(), createTopics(topics...))
	if err != nil {
		t.Fatal(err)
	}
	for _, created := range response.(*kmsg.CreateTopicsResponse).Topics {
		if created.ErrorCode != 0 {
			t.Fatalf("creating %s: error %d", created.Topic, created.ErrorCode)
		}
	}
}

// securedHandlers have the topics a and b, and allow anonymous clients only these actions.
func securedHandlers(t *testing.T, allowed ...acl.Action) *Handlers {
	t.Helper()
	h := adminHandlers(t, nil)
	createInternally(t, h, topicRequest("a", 1, 1), topicRequest("b", 1, 1))
	h.Authorizer = allowing(allowed...)
	return h
}

// anonymousClient returns the context of a request from the network.
func anonymousClient(h *Handlers) *Context {
	return &Context{handlers: h, row: new(row), origin: originNetwork, Principal: Anonymous, Listener: "PLAINTEXT"}
}

func idOfTopic(h *Handlers, name string) uuid.UUID {
	topic, _ := h.Controller.Image().Topic(name)
	return topic.ID
}

var unknownTopicID = uuid.UUID{0xff}

func TestAuthorize_ExemptsOnlyTheClustersOwnRequests(t *testing.T) {
	c := anonymousClient(securedHandlers(t))
	for from, want := range map[origin]bool{
		originInternal: true, originNode: true, originNetwork: false, originForwarded: false, originDelegated: false,
	} {
		c.origin = from
		if c.authorize(acl.Read, acl.Topic, "a") != want || c.may(acl.Read, acl.Topic, "a") != want {
			t.Errorf("origin %d is allowed: %t", from, !want)
		}
	}
}

func TestRequire_ReturnsTheErrorOfTheResourceType(t *testing.T) {
	c := anonymousClient(securedHandlers(t))
	for resource, want := range map[acl.ResourceType]error{
		acl.Topic:           kerr.TopicAuthorizationFailed,
		acl.Group:           kerr.GroupAuthorizationFailed,
		acl.TransactionalID: kerr.TransactionalIDAuthorizationFailed,
		acl.Cluster:         kerr.ClusterAuthorizationFailed,
	} {
		if err := c.require(acl.Describe, resource, "a"); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", resource, err, want)
		}
	}
}

func TestRequireTopic_ChecksTheTopicBehindAnID(t *testing.T) {
	h := securedHandlers(t, acl.Read.On(acl.Topic, "a"))
	c := anonymousClient(h)
	for id, want := range map[uuid.UUID]error{
		idOfTopic(h, "a"): nil,
		idOfTopic(h, "b"): kerr.TopicAuthorizationFailed,
		unknownTopicID:    kerr.UnknownTopicID,
	} {
		if err := c.requireTopic(acl.Read, "a", id, true); !errors.Is(err, want) {
			t.Errorf("ID %s: got %v, want %v", id, err, want)
		}
	}
	h.Authorizer = nil
	if err := c.requireTopic(acl.Read, "", unknownTopicID, true); err != nil {
		t.Errorf("without an authorizer, the handler must report an unknown ID itself: %v", err)
	}
}

func TestOperations_ListsWhatIsAllowed(t *testing.T) {
	c := anonymousClient(securedHandlers(t, acl.Read.On(acl.Topic, "a"), acl.Create.OnCluster()))
	if got, want := c.operations(true, acl.Topic, "a"), int32(1<<acl.Read|1<<acl.Describe); got != want {
		t.Errorf("on the topic: %b, want %b", got, want)
	}
	if got := c.operations(true, acl.Cluster, acl.ClusterName); got != 0 {
		t.Errorf("on the cluster, without DESCRIBE: %b", got)
	}
}

func TestHostAddress(t *testing.T) {
	mapped := net.ParseIP("::ffff:192.0.2.1")
	for _, c := range []struct {
		address net.Addr
		want    string
	}{
		{&net.TCPAddr{IP: mapped, Port: 1}, "192.0.2.1"},
		{&net.UDPAddr{IP: mapped, Port: 1}, "192.0.2.1"},
		{&net.UnixAddr{Name: "socket"}, "0.0.0.0"},
		{nil, "0.0.0.0"},
	} {
		if got := hostAddress(c.address).String(); got != c.want {
			t.Errorf("%T: got %s, want %s", c.address, got, c.want)
		}
	}
}

// Every ACL check calls it.
func TestHostAddress_OfATCPConnectionAllocatesNothing(t *testing.T) {
	address := &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1), Port: 1}
	if allocations := testing.AllocsPerRun(10, func() { hostAddress(address) }); allocations > 0 {
		t.Errorf("%v allocations", allocations)
	}
}

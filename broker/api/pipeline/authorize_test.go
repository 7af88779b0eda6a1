package pipeline

import (
	"errors"
	"net"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"sluice/broker/brokertest/apitest"
	"sluice/broker/security/audit"
	"sluice/internal/auth/acl"
	"sluice/internal/clock"
	"sluice/protocol/uuid"
)

// secured has the topics a and b, and allows anonymous clients only these actions.
func secured(t *testing.T, allowed ...acl.Action) *Pipeline {
	cluster := apitest.NewClusterOfOne(t, nil)
	cluster.Create(t, "a", "b")
	return NewPipeline(Node{Controller: cluster, Authorizer: apitest.Allowing(allowed...)})
}

// anonymousClient returns the context of a request from the network.
func anonymousClient(h *Pipeline) *Context {
	return &Context{pipeline: h, row: new(Row), origin: originNetwork, Principal: Anonymous, Listener: "PLAINTEXT"}
}

func TestAuthorize_ExemptsOnlyTheClustersOwnRequests(t *testing.T) {
	c := anonymousClient(secured(t))
	for from, want := range map[origin]bool{
		originInternal: true, originNode: true, originNetwork: false, originForwarded: false, originDelegated: false,
	} {
		c.origin = from
		if c.Authorize(acl.Read, acl.Topic, "a") != want || c.May(acl.Read, acl.Topic, "a") != want {
			t.Errorf("origin %d is allowed: %t", from, !want)
		}
	}
}

func TestRequire_ReturnsTheErrorOfTheResourceType(t *testing.T) {
	c := anonymousClient(secured(t))
	for resource, want := range map[acl.ResourceType]error{
		acl.Topic:           kerr.TopicAuthorizationFailed,
		acl.Group:           kerr.GroupAuthorizationFailed,
		acl.TransactionalID: kerr.TransactionalIDAuthorizationFailed,
		acl.Cluster:         kerr.ClusterAuthorizationFailed,
	} {
		if err := c.Require(acl.Describe, resource, "a"); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", resource, err, want)
		}
	}
}

func TestRequireTopic_ChecksTheTopicBehindAnID(t *testing.T) {
	h := secured(t, acl.Read.On(acl.Topic, "a"))
	c := anonymousClient(h)
	a, _ := h.Controller.Image().Topic("a")
	b, _ := h.Controller.Image().Topic("b")
	unknownTopicID := uuid.UUID{0xff}
	for id, want := range map[uuid.UUID]error{
		a.ID:           nil,
		b.ID:           kerr.TopicAuthorizationFailed,
		unknownTopicID: kerr.UnknownTopicID,
	} {
		if err := c.RequireTopic(acl.Read, "a", id, true); !errors.Is(err, want) {
			t.Errorf("ID %s: got %v, want %v", id, err, want)
		}
	}
	h.Authorizer = nil
	if err := c.RequireTopic(acl.Read, "", unknownTopicID, true); err != nil {
		t.Errorf("without an authorizer, the handler must report an unknown ID itself: %v", err)
	}
}

func TestOperations_ListsWhatIsAllowed(t *testing.T) {
	c := anonymousClient(secured(t, acl.Read.On(acl.Topic, "a"), acl.Create.OnCluster()))
	if got, want := c.Operations(true, acl.Topic, "a"), int32(1<<acl.Read|1<<acl.Describe); got != want {
		t.Errorf("on the topic: %b, want %b", got, want)
	}
	if got := c.Operations(true, acl.Cluster, acl.ClusterName); got != 0 {
		t.Errorf("on the cluster, without DESCRIBE: %b", got)
	}
	if got := c.Operations(false, acl.Topic, "a"); got != OperationsOmitted {
		t.Errorf("without a request for them: %b", got)
	}
	c = anonymousClient(secured(t, acl.Describe.OnCluster(), acl.Create.OnCluster()))
	if got, want := c.Operations(true, acl.Cluster, acl.ClusterName), int32(1<<acl.Create|1<<acl.Describe); got != want {
		t.Errorf("on the cluster, with DESCRIBE: %b, want %b", got, want)
	}
}

func TestAuditChange_LogsWhoHasChangedWhat(t *testing.T) {
	core, logs := observer.New(zap.InfoLevel)
	c := anonymousClient(&Pipeline{Audit: audit.New(zap.New(core), clock.System())})
	c.AuditChange(acl.Group, "g", "deleted %d offsets", 2)
	if logs.Len() != 1 {
		t.Fatalf("logged %v", logs.All())
	}
	got := logs.All()[0].ContextMap()
	if got["principal"] != "User:ANONYMOUS" || got["resource"] != "GROUP:g" || got["detail"] != "deleted 2 offsets" {
		t.Errorf("logged %v", got)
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

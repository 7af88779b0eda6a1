package console

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/console/readable"
	"sluice/broker/peer/localclient"
	"sluice/broker/peer/noderpc"
	"sluice/broker/web/guard"
)

// call is one HTTP request's connection to the cluster. As a Context it ends with the request.
type call struct {
	context.Context
	node    Node
	user    localclient.User
	brokers []int32 // unfenced
	client  *kgo.Client
	admin   *kadm.Client
	home    *kgo.Broker // this node or, on a controller, any broker

	registry *Registry                   // nil if there is none
	decoders map[string]readable.Decoder // by topic; filled by decoder

	*shared
	// patient makes questions wait for every broker. It must not change while one is asked.
	patient bool
	// background counts the requests of questions, which may outlast the call and keep client open.
	background sync.WaitGroup
}

// run connects as the request's caller, runs f and gives its error an HTTP status.
func (c Console) run(ctx context.Context, f func(*call) error) error {
	node, err := c.Node()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	caller := guard.CallerOf(ctx)
	call := &call{
		Context: ctx, node: node, shared: c.shared, decoders: map[string]readable.Decoder{},
		user: localclient.User{Name: caller.User, TokenAuthenticated: caller.TokenAuthenticated, Addr: caller.Addr},
	}
	for b := range node.Image.Brokers() {
		if !b.Fenced {
			call.brokers = append(call.brokers, int32(b.ID))
		}
	}
	if len(call.brokers) == 0 {
		return errors.New("no broker is running")
	}
	call.registry, err = c.Registry(caller)
	if err != nil {
		return err
	}
	connected, disconnect := context.WithCancel(context.WithoutCancel(ctx))
	defer func() {
		go func() {
			call.background.Wait()
			disconnect()
		}()
	}()
	call.client, err = call.newClient(connected)
	if err != nil {
		return err
	}
	context.AfterFunc(connected, call.client.Close)
	call.admin = kadm.NewClient(call.client)
	call.home = call.client.SeedBrokers()[0]
	return withStatus(call.withRightsAdvice(f(call)))
}

// homeID returns the ID of home.
func (c *call) homeID() int32 { return c.brokers[max(0, slices.Index(c.brokers, c.node.ID))] }

// newClient returns a client whose connections end with ctx.
func (c *call) newClient(ctx context.Context, extra ...kgo.Opt) (*kgo.Client, error) {
	return c.node.Brokers.NewClient(ctx, c.user, c.homeID(), append([]kgo.Opt{
		kgo.ClientID(noderpc.ConsoleClientID), kgo.RetryTimeout(brokerTimeout), kgo.MetadataMinAge(100 * time.Millisecond),
	}, extra...)...)
}

// fetchFrom sends a request of a read, and repeats a Fetch while the user's quota withholds the records.
// The client waits out the throttle time in between.
func (c *call) fetchFrom(ctx context.Context, broker int32, request kmsg.Request) (kmsg.Response, error) {
	for {
		response, err := c.client.Broker(int(broker)).Request(ctx, request)
		if err != nil {
			return nil, err
		}
		if fetched, isFetch := response.(*kmsg.FetchResponse); !isFetch || len(fetched.Topics) > 0 || fetched.ThrottleMillis == 0 {
			return response, nil
		}
	}
}

// takeTurn waits until the call may run a matcher, and returns the function that ends its turn.
func (c *call) takeTurn(m *matcher) (end func(), err error) {
	if !m.evaluates() {
		return func() {}, nil
	}
	select {
	case c.evaluations <- struct{}{}:
		return func() { <-c.evaluations }, nil
	case <-c.Done():
		return nil, errors.New("the node is busy with other filters; try again later")
	}
}

// clusterRights returns a function that reports whether the user has a right on the cluster.
func (c *call) clusterRights() (func(kmsg.ACLOperation) bool, error) {
	request := kmsg.NewPtrDescribeClusterRequest()
	request.IncludeClusterAuthorizedOperations = true
	response, err := request.RequestWith(c, c.home)
	if err != nil {
		return nil, err
	}
	return func(op kmsg.ACLOperation) bool { return response.ClusterAuthorizedOperations&(1<<op) != 0 }, nil
}

// mayDescribeCluster reports whether the user has DESCRIBE on the cluster.
func (c *call) mayDescribeCluster() (bool, error) {
	may, err := c.clusterRights()
	return err == nil && may(kmsg.ACLOperationDescribe), err
}

// requireOnCluster fails unless the user has all the rights, which names lists.
func (c *call) requireOnCluster(names string, rights ...kmsg.ACLOperation) error {
	may, err := c.clusterRights()
	if err == nil && slices.ContainsFunc(rights, func(right kmsg.ACLOperation) bool { return !may(right) }) {
		return explain(kerr.ClusterAuthorizationFailed, "This needs "+names+" on the cluster.")
	}
	return err
}

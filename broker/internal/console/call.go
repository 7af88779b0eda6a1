package console

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/internal/peer/localclient"
	"sluice/broker/internal/peer/noderpc"
	"sluice/broker/internal/web/guard"
)

// brokerTimeout is how long a page waits for one broker before it does without that broker's part.
const brokerTimeout = 3 * time.Second

// call is one HTTP request's connection to the cluster. As a Context it ends with the request.
type call struct {
	context.Context
	node    Node
	user    localclient.User
	brokers []int32 // unfenced
	client  *kgo.Client
	admin   *kadm.Client
	home    *kgo.Broker // this node or, on a controller, any broker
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
		Context: ctx, node: node,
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
	call.client, err = call.newClient()
	if err != nil {
		return err
	}
	defer call.client.Close()
	call.admin = kadm.NewClient(call.client)
	call.home = call.client.SeedBrokers()[0]
	return withStatus(f(call))
}

func (c *call) newClient(extra ...kgo.Opt) (*kgo.Client, error) {
	seed := c.brokers[max(0, slices.Index(c.brokers, c.node.ID))]
	return c.node.Brokers.NewClient(c, c.user, seed, append([]kgo.Opt{
		kgo.ClientID(noderpc.ConsoleClientID), kgo.RetryTimeout(brokerTimeout), kgo.MetadataMinAge(100 * time.Millisecond),
	}, extra...)...)
}

// fetchFrom sends a Fetch, and repeats it while the user's quota withholds the records. The client
// waits out the throttle time in between.
func (c *call) fetchFrom(ctx context.Context, broker int32, request *kmsg.FetchRequest) (*kmsg.FetchResponse, error) {
	for {
		response, err := request.RequestWith(ctx, c.client.Broker(int(broker)))
		if err != nil || len(response.Topics) > 0 || response.ThrottleMillis == 0 {
			return response, err
		}
	}
}

// askBrokers calls ask for all unfenced brokers at once. It returns the results by broker, and the
// brokers that failed.
func askBrokers[T any](c *call, ask func(context.Context, int32) (T, error)) (results map[int32]T, failed []int32) {
	ctx, cancel := context.WithTimeout(c, brokerTimeout)
	defer cancel()
	values, errs := make([]T, len(c.brokers)), make([]error, len(c.brokers))
	var all sync.WaitGroup
	for i, broker := range c.brokers {
		all.Go(func() { values[i], errs[i] = ask(ctx, broker) })
	}
	all.Wait()
	results = map[int32]T{}
	for i, broker := range c.brokers {
		if errs[i] != nil {
			failed = append(failed, broker)
		} else {
			results[broker] = values[i]
		}
	}
	return results, failed
}

// mayDescribeCluster reports whether the user has DESCRIBE on the cluster.
func (c *call) mayDescribeCluster() (bool, error) {
	request := kmsg.NewPtrDescribeClusterRequest()
	request.IncludeClusterAuthorizedOperations = true
	response, err := request.RequestWith(c, c.home)
	return err == nil && response.ClusterAuthorizedOperations&(1<<kmsg.ACLOperationDescribe) != 0, err
}

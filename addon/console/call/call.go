// Package call is what the pages of the console share: the connection of one HTTP request to the cluster as its
// user, the rights and limits of a route, questions to all brokers, errors and paging.
package call

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/console/readable"
	"sluice/broker/peer/localclient"
	"sluice/broker/peer/noderpc"
	"sluice/broker/web"
	"sluice/broker/web/guard"
	"sluice/client/queue"
	"sluice/replication/metadata"
)

// Call is one HTTP request's connection to the cluster. As a Context it ends with the request.
type Call struct {
	context.Context
	Node    Node
	user    localclient.User
	shown   TopicName // set by requireShown
	Brokers []int32   // unfenced
	Client  *kgo.Client
	Admin   *kadm.Client
	Home    *kgo.Broker // this node or, on a controller, any broker

	Registry *Registry                   // nil if there is none
	Decoders map[string]readable.Decoder // by topic; filled by decoder

	*shared
	// Patient makes questions wait for every broker. It must not change while one is asked.
	Patient bool
	// background counts the requests of questions, which may outlast the call and keep client open.
	background sync.WaitGroup
}

// Run connects as the request's caller, checks the topic that the request is under, runs f and gives its error an HTTP status.
func (c Console) Run(ctx context.Context, request any, f func(*Call) error) error {
	node, err := c.Node()
	if err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	caller := guard.CallerOf(ctx)
	call := &Call{
		Context: ctx, Node: node, shared: c.Shared, Decoders: map[string]readable.Decoder{},
		user: localclient.User{Name: caller.User, Groups: caller.Groups, TokenAuthenticated: caller.TokenAuthenticated, Addr: caller.Addr},
	}
	for b := range node.Image.Brokers() {
		if !b.Fenced {
			call.Brokers = append(call.Brokers, int32(b.ID))
		}
	}
	if len(call.Brokers) == 0 {
		return errors.New("no broker is running")
	}
	call.Registry, err = c.Registry(caller)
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
	call.Client, err = call.NewClient(connected)
	if err != nil {
		return err
	}
	context.AfterFunc(connected, call.Client.Close)
	call.Admin = kadm.NewClient(call.Client)
	call.Home = call.Client.SeedBrokers()[0]
	if err = call.requireShown(request); err == nil {
		err = f(call)
	}
	return withStatus(call.withRightsAdvice(err))
}

// HomeID returns the ID of home.
func (c *Call) HomeID() int32 { return c.Brokers[max(0, slices.Index(c.Brokers, c.Node.ID))] }

// NewClient returns a client whose connections end with ctx.
func (c *Call) NewClient(ctx context.Context, extra ...kgo.Opt) (*kgo.Client, error) {
	return c.Node.Brokers.NewClient(ctx, c.user, c.HomeID(), append([]kgo.Opt{
		kgo.ClientID(noderpc.ConsoleClientID), kgo.RetryTimeout(BrokerTimeout), kgo.MetadataMinAge(100 * time.Millisecond),
	}, extra...)...)
}

// FetchFrom sends a request of a read, and repeats a Fetch while the user's quota withholds the records.
// The client waits out the throttle time in between.
func (c *Call) FetchFrom(ctx context.Context, broker int32, request kmsg.Request) (kmsg.Response, error) {
	for {
		response, err := c.Client.Broker(int(broker)).Request(ctx, request)
		if err != nil {
			return nil, err
		}
		if fetched, isFetch := response.(*kmsg.FetchResponse); !isFetch || len(fetched.Topics) > 0 || fetched.ThrottleMillis == 0 {
			return response, nil
		}
	}
}

// ClusterRights returns a function that reports whether the user has a right on the cluster.
func (c *Call) ClusterRights() (func(kmsg.ACLOperation) bool, error) {
	request := kmsg.NewPtrDescribeClusterRequest()
	request.IncludeClusterAuthorizedOperations = true
	response, err := request.RequestWith(c, c.Home)
	if err != nil {
		return nil, err
	}
	return func(op kmsg.ACLOperation) bool { return response.ClusterAuthorizedOperations&(1<<op) != 0 }, nil
}

// MayDescribeCluster reports whether the user has DESCRIBE on the cluster.
func (c *Call) MayDescribeCluster() (bool, error) {
	may, err := c.ClusterRights()
	return err == nil && may(kmsg.ACLOperationDescribe), err
}

// RequireOnCluster fails unless the user has all the rights, which names lists.
func (c *Call) RequireOnCluster(names string, rights ...kmsg.ACLOperation) error {
	may, err := c.ClusterRights()
	if err == nil && slices.ContainsFunc(rights, func(right kmsg.ACLOperation) bool { return !may(right) }) {
		return Explain(kerr.ClusterAuthorizationFailed, "This needs "+names+" on the cluster.")
	}
	return err
}

// RunningBroker parses the ID of a broker that is not fenced.
func (c *Call) RunningBroker(name string) (int32, error) {
	id, err := strconv.ParseInt(name, 10, 32)
	if err != nil || !slices.Contains(c.Brokers, int32(id)) {
		return 0, web.Errorf(http.StatusNotFound, "Broker %.20s is not running, or does not exist.", name)
	}
	return int32(id), nil
}

func (c *Call) RequireClusterDescribe() error {
	allowed, err := c.MayDescribeCluster()
	if err == nil && !allowed {
		return Explain(kerr.ClusterAuthorizationFailed, "This needs DESCRIBE on the cluster.")
	}
	return err
}

func (c *Call) Queues() *queue.Client { return queue.NewClient(c.Client) }

// IsQueue reads the node's metadata, and so costs no request. The caller must have checked that the user may
// see the group.
func (c *Call) IsQueue(group string) bool {
	return queue.IsQueue(c.Node.Image.Configs(metadata.ConfigResource{Type: metadata.GroupResource, Name: group}))
}

// PreviewBytes is how much of each key and value a page of records holds.
const PreviewBytes = 400

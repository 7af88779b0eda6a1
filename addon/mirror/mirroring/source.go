package mirroring

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/mirror/login"
	"sluice/addon/mirror/status"
	"sluice/internal/progress"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/mirror/definition"
	"sluice/protocol/uuid"
)

const (
	// ClientID is what a source's quotas can name.
	ClientID = "sluice-mirror"

	dialTimeout = 10 * time.Second
	// requestTimeout limits the silence of a connection, and a whole request that moves few bytes.
	requestTimeout = 30 * time.Second
	// maxResponseBytes has room for a batch of 100 MiB, the default of socket.request.max.bytes.
	maxResponseBytes = 128 << 20
)

// connect returns a client of a source. It sends nothing yet.
func (o *Options) connect(ctx context.Context, source definition.Source) (*kgo.Client, error) {
	logins := o.logins()
	mechanism, err := logins.SASL(source)
	if err != nil {
		return nil, err
	}
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		secured, err := logins.TLS(source) // for each connection, since a login file's certificate may be renewed
		if err != nil {
			return nil, err
		}
		conn, err := o.dialer(secured)(ctx, network, address)
		if err != nil {
			return nil, err
		}
		return progress.Conn(conn), nil
	}
	options := []kgo.Opt{
		kgo.SeedBrokers(source.Seeds...), kgo.ClientID(ClientID), kgo.WithContext(ctx), kgo.DisableClientMetrics(),
		kgo.Dialer(dial), kgo.RequestTimeoutOverhead(requestTimeout), kgo.BrokerMaxReadBytes(maxResponseBytes),
		kgo.RequestRetries(2), kgo.MetadataMinAge(100 * time.Millisecond), // the callers report a failure, and repeat
	}
	if mechanism != nil {
		options = append(options, kgo.SASL(mechanism))
	}
	return kgo.NewClient(options...)
}

func (o *Options) logins() login.Logins { return login.Logins{Dir: o.LoginDir, Environ: o.Environ} }

// dialer connects with TLS unless secured is nil.
func (o *Options) dialer(secured *tls.Config) func(context.Context, string, string) (net.Conn, error) {
	dial := o.Dial
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, dialTimeout)
		defer cancel()
		plain, err := dial(ctx, network, address)
		if err != nil || secured == nil {
			return plain, err
		}
		config := secured.Clone()
		host, _, _ := net.SplitHostPort(address) // it has just been dialled
		config.ServerName = cmp.Or(config.ServerName, host)
		conn := tls.Client(plain, config)
		if err := conn.HandshakeContext(ctx); err != nil {
			return nil, errors.Join(err, plain.Close())
		}
		return conn, nil
	}
}

// sourceView is a Metadata response of the source.
type sourceView struct {
	cluster string
	topics  map[string]*kmsg.MetadataResponseTopic
}

// describeSource asks for the named topics, or for all that the login may describe if names is nil.
func describeSource(ctx context.Context, source *kgo.Client, names []string) (sourceView, error) {
	request := kmsg.NewPtrMetadataRequest()
	for _, name := range names {
		request.Topics = append(request.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	response, err := request.RequestWith(ctx, source)
	if err != nil {
		return sourceView{}, err
	}
	v := sourceView{cluster: *cmp.Or(response.ClusterID, new("")), topics: map[string]*kmsg.MetadataResponseTopic{}}
	for i := range response.Topics {
		if t := &response.Topics[i]; t.Topic != nil {
			v.topics[*t.Topic] = t
		}
	}
	return v, nil
}

// askByName adds the named topics that a view of all topics lacks. The source leaves out those that the login
// may not describe, so only the response to a name tells a denial from a deletion.
func (v sourceView) askByName(ctx context.Context, source *kgo.Client, names []string) error {
	names = slices.DeleteFunc(slices.Clone(names), func(name string) bool { return v.topics[name] != nil })
	if len(names) == 0 {
		return nil
	}
	named, err := describeSource(ctx, source, names)
	maps.Copy(v.topics, named.topics)
	return err
}

// original returns the topic of which a marked one is the copy. The error is a status.Condition.
func (v sourceView) original(name string, mark mirror.Mark) (*kmsg.MetadataResponseTopic, error) {
	t := v.topics[name]
	switch {
	case v.cluster != mark.Cluster:
		return nil, otherCluster(v.cluster, mark.Cluster)
	case t == nil:
		return nil, status.Unreachable.Because("the source's response omits the topic")
	case t.ErrorCode == kerr.UnknownTopicOrPartition.Code:
		return nil, status.Deleted.Because("the source no longer has the topic")
	case t.ErrorCode != 0:
		return nil, atSource(kerr.ErrorForCode(t.ErrorCode))
	case mark.Topic != uuid.Zero && t.TopicID != uuid.Zero && t.TopicID != mark.Topic:
		return nil, status.Recreated.Because("the source has deleted the topic and created another with its name")
	}
	return t, nil
}

func otherCluster(found, wanted string) status.Condition {
	return status.OtherCluster.Because("the source's address leads to cluster %q, but the mirror copies %q", found, wanted)
}

// denials are the errors of a source that refuses the login or one of its requests.
var denials = []error{
	kerr.SaslAuthenticationFailed, kerr.UnsupportedSaslMechanism, kerr.IllegalSaslState,
	kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed,
}

func isDenial(err error) bool {
	return slices.ContainsFunc(denials, func(denial error) bool { return errors.Is(err, denial) })
}

// atSource names the failure of a request to the source. It keeps nil.
func atSource(err error) error {
	switch {
	case err == nil || errors.As(err, new(status.Condition)):
		return err
	case isDenial(err):
		return status.Denied.Because("%v", err)
	}
	return status.Unreachable.Because("%v", err)
}

// conditionOf names any failure. One that atSource has not named is this cluster's.
func conditionOf(err error) status.Condition {
	if c, named := errors.AsType[status.Condition](err); named {
		c.Detail = c.State.Because("%v", err).Detail // with what wraps it
		return c
	}
	return status.Blocked.Because("%v", err)
}

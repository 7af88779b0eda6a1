package controller

import (
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"sluice/replication/quorum"
	"sluice/replication/transport"
)

// refusalsLogged limits the error responses logged per refusalsInterval. A permanently rejected
// node, such as one from another cluster, retries forever.
const (
	refusalsLogged   = 10
	refusalsInterval = time.Minute
)

// logRefusals returns a sampled logger for error responses.
func logRefusals(log *zap.Logger) *zap.Logger {
	return log.WithOptions(zap.WrapCore(func(c zapcore.Core) zapcore.Core {
		return zapcore.NewSamplerWithOptions(c, refusalsInterval, refusalsLogged, 0)
	}))
}

// send sends a request for the core and passes the response back to it.
func (c *Controller) send(e quorum.Envelope) {
	select {
	case <-c.stopped: // the response could not be delivered
		return
	default:
	}
	req, minVersion := c.encodeRequest(e.Message)
	to := transport.Node{ID: int32(e.To), Host: e.Address.Host, Port: int(e.Address.Port)}
	arriving := func() { c.call(func() { c.core.Arriving(e.To, e.ID) }) }
	c.network.Ask(to, req, minVersion, arriving, func(resp kmsg.Response, err error) {
		m, err := c.answered(req, resp, err)
		c.call(func() {
			if err == nil && c.lostLeader != nil && *c.lostLeader == e.To {
				c.lostLeader = nil
			}
			c.warnIfBehind(m)
			if err != nil {
				log := c.log.Debug // Options.Connecting learns of failed connections
				if resp != nil || errors.Is(err, errPeerIsBroker) || errors.Is(err, errNoAddress) {
					log = c.refused.Warn
				}
				log("quorum request failed", zap.Stringer("peer", to), zap.String("api", kmsg.NameForKey(req.Key())), zap.Error(err))
				c.requestFailed(e, err)
			} else if err := c.core.Response(e.To, e.ID, m); err != nil {
				c.refused.Warn("unexpected quorum response", zap.Stringer("peer", to), zap.String("api", kmsg.NameForKey(req.Key())), zap.Error(err))
			}
		})
	})
}

// requestFailed passes a failed request to the core.
func (c *Controller) requestFailed(e quorum.Envelope, err error) {
	if !transport.Refused(err) {
		c.core.Failed(e.To, e.ID)
	} else if c.core.ConnectionRefused(e.To, e.ID) {
		c.log.Info("quorum leader refuses connections", zap.Int32("leader", int32(e.To)))
		c.lostLeader = &e.To
	}
}

// answered converts a response or error to a core message.
func (c *Controller) answered(req kmsg.Request, resp kmsg.Response, err error) (quorum.Message, error) {
	if isFromBroker(resp, err) {
		return nil, errPeerIsBroker
	}
	if unsupported := new(transport.Unsupported); errors.As(err, &unsupported) && req.Key() == int16(kmsg.Vote) {
		return quorum.VoteResponse{Known: refusedKnown(quorum.UnsupportedVersion)}, nil
	}
	if err != nil {
		return nil, err
	}
	return c.decodeResponse(resp)
}

var errPeerIsBroker = errors.New("the peer is not a controller: this address is a broker's listener; " +
	"check the port in controller.quorum.voters or controller.quorum.bootstrap.servers")

// isFromBroker recognizes a broker's listener, which has neither the metadata topic nor elections.
func isFromBroker(resp kmsg.Response, err error) bool {
	if unsupported, ok := errors.AsType[*transport.Unsupported](err); ok {
		key := kmsg.Key(unsupported.Key)
		return unsupported.Max < 0 && (key == kmsg.Vote || key == kmsg.BeginQuorumEpoch)
	}
	fetched, ok := resp.(*kmsg.FetchResponse)
	if !ok {
		return false
	}
	topic, _ := only(fetched.Topics)
	p, _ := only(topic.Partitions)
	return p.ErrorCode == kerr.UnknownTopicID.Code
}

// call queues f for Run's goroutine, which then advances the core.
func (c *Controller) call(f func()) {
	select {
	case c.calls <- f:
	case <-c.stopped:
	}
}

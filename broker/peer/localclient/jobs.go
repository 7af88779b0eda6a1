package localclient

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/peer/noderpc"
	"sluice/protocol/frame"
)

// maxJobsPause is the longest pause of a quota that CallJobs sits out. Its callers serve HTTP
// requests, which would pile up and time out behind a longer one.
const maxJobsPause = 2 * time.Second

// CallJobs runs an operation of package jobcall on a broker as user, and returns the response's body.
// While a quota demands a long pause, it fails with THROTTLING_QUOTA_EXCEEDED.
func (b *Brokers) CallJobs(ctx context.Context, broker int32, user User, clientID string, op kmsg.Key, body []byte) ([]byte, error) {
	caller := caller{broker: broker, user: user.Name, clientID: clientID, api: op.Int16()}
	if b.throttles.left(caller) > maxJobsPause {
		return nil, kerr.ThrottlingQuotaExceeded
	}
	if err := b.throttles.wait(ctx, caller); err != nil {
		return nil, err
	}
	request := append(frame.AppendRequestHeader(nil, frame.RequestHeader{Key: op.Int16(), ClientID: &clientID}), body...)
	response, err := b.Sender(broker).Call(ctx, noderpc.Jobs, user.envelope(request))
	if response == nil {
		return nil, err
	}
	b.throttles.pause(caller, time.Duration(response.UserThrottleMs)*time.Millisecond)
	return response.Payload, err
}

// left returns the rest of the caller's pause, which is not positive if it has none.
func (t *throttles) left(c caller) time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.until[c] - t.clock.Elapsed()
}

package logread_test

import (
	"context"
	"errors"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logread"
)

var errConnection = errors.New("the connection has failed")

func unreachable(context.Context, kmsg.Request) (kmsg.Response, error) { return nil, errConnection }

// responding returns a broker with one response to everything, or an unreachable one for nil.
func responding(response kmsg.Response) logread.Sender {
	if response == nil {
		return unreachable
	}
	return func(context.Context, kmsg.Request) (kmsg.Response, error) { return response, nil }
}

func diffRequests(want, got kmsg.Request) string {
	return cmp.Diff(want, got, cmpopts.IgnoreTypes(kmsg.Tags{}))
}

func TestBroker_SendsToItsID(t *testing.T) {
	type brokerID int32
	request, response := kmsg.NewPtrFetchRequest(), kmsg.NewPtrFetchResponse()
	send := func(ctx context.Context, to brokerID, sent kmsg.Request) (kmsg.Response, error) {
		if ctx != t.Context() || to != 7 || sent != request {
			t.Errorf("broker %d gets %v with %v", to, sent, ctx)
		}
		return response, errConnection
	}
	if got, err := logread.Broker(send, 7).Request(t.Context(), request); got != response || err != errConnection {
		t.Errorf("got %v, %v", got, err)
	}
}

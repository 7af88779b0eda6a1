package transport

import (
	"context"
	"errors"
	"fmt"
	"net"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestConnecting_ReportsEachOutcomeOnce(t *testing.T) {
	askBriefly := func(c *Client, topic string) {
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		ask(ctx, c, topic, 0)
	}
	for name, test := range map[string]struct {
		use  func(*Client)
		want string
	}{
		"a failure after responses": {func(c *Client) {
			askBriefly(c, "a")
			askBriefly(c, "b")
			askBriefly(c, "silence")
		}, "[<nil>]"},
		"only the versions arrive": {func(c *Client) { askBriefly(c, "silence") }, "[Metadata request timed out]"},
		"the dial fails after its caller has left": {func(c *Client) {
			c.options.Dial = func(ctx context.Context, _, _ string) (net.Conn, error) {
				<-ctx.Done()
				return nil, errors.New("no route")
			}
			askBriefly(c, "a")
			<-time.After(time.Minute)
		}, "[no route]"},
		"the client closes": {func(c *Client) {
			time.AfterFunc(time.Millisecond, func() { c.Close() })
			askBriefly(c, "silence")
		}, "[]"},
		"the caller cancels": {func(c *Client) {
			c.options.CallerReads = true
			ctx, cancel := context.WithCancel(context.Background())
			time.AfterFunc(time.Second, cancel)
			ask(ctx, c, "silence", 0)
		}, "[]"},
		"an unused connection ends": {func(c *Client) {
			c.Request(context.Background(), Node{1, "h", 1}, kmsg.NewPtrVoteRequest()) // unsupported
			c.Disconnect(1, errors.New("idle"))
		}, "[]"},
	} {
		synctest.Test(t, func(t *testing.T) {
			var outcomes []error
			c := newClient(t, &peer{answer: serve})
			c.options.Connecting = func(Node) func(error) {
				return func(err error) { outcomes = append(outcomes, err) }
			}
			test.use(c)
			synctest.Wait()
			if got := fmt.Sprint(outcomes); got != test.want {
				t.Errorf("%s: %s, want %s", name, got, test.want)
			}
		})
	}
}

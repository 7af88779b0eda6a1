package tests

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/security/ssl"
	"sluice/storage/checkpoint"
)

// gatedConn fails each request that allow refuses. A node writes a request in one call.
type gatedConn struct {
	net.Conn
	allow func(kmsg.Key) bool
}

func (c gatedConn) Write(request []byte) (int, error) {
	if !c.allow(kmsg.Key(binary.BigEndian.Uint16(request[4:]))) {
		return 0, errors.New("the test holds this request back")
	}
	return c.Conn.Write(request)
}

// startGated starts node 3, which can send only the requests that allow accepts.
func (c *restoredMajority) startGated(allow func(kmsg.Key) bool) error {
	c.Route = func(dial ssl.Dialer) ssl.Dialer {
		return func(ctx context.Context, network, address string) (net.Conn, error) {
			conn, err := dial(ctx, network, address)
			if err != nil {
				return nil, err
			}
			return gatedConn{conn, allow}, nil
		}
	}
	defer func() { c.Route = nil }()
	return c.TryStartNodes(3)
}

// Node 3 registers with the restored controllers while its first fetch compares their history with its
// own. In either order, its logs must still vouch for the records when its history is the one to keep.
// Only a start that ends between the two cannot tell whose broker epoch it has got.
func TestRestoredMajority_RegistrationAndFirstFetch(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct{ registers, fetches bool }{
		"the fetch comes first":        {fetches: true},
		"the registration comes first": {registers: true, fetches: true},
		"the start ends between them":  {registers: true},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := restoreMajority(t)
				c.electControllerAgain()
				restored := c.Internals(1)
				before, _ := restored.Image().Broker(3)
				registered := func() bool {
					now, _ := restored.Image().Broker(3)
					return now.Epoch != before.Epoch
				}
				err := c.startGated(func(key kmsg.Key) bool {
					switch key {
					case kmsg.BrokerRegistration:
						return test.registers
					case kmsg.Fetch:
						return test.fetches && registered() == test.registers
					}
					return true
				})
				if err == nil || consentStep.MatchString(err.Error()) != test.fetches || registered() != test.registers {
					t.Fatalf("registered: %v, and the start ends with %v\n%s", registered(), err, c.Warnings())
				}
				if !test.fetches {
					err = c.startGated(func(key kmsg.Key) bool { return key != kmsg.BrokerRegistration })
				}
				consent := consentStep.FindStringSubmatch(fmt.Sprint(err))
				if consent == nil {
					t.Fatalf("the start ends with %v", err)
				}

				c.StopNodes()
				askedForLoss := false
				for _, id := range []int32{1, 2} {
					c.Must(checkpoint.WriteFile(c.Disk(id), consent[1], nil))
					err := c.TryStartNodes(3, id)
					if strings.Contains(fmt.Sprint(err), "accept-loss") {
						askedForLoss = true
						c.Must(checkpoint.WriteFile(c.Disk(id), consent[1], []byte("accept-loss")))
						err = c.TryStartNodes(id)
					}
					c.Must(err)
				}
				if askedForLoss == test.fetches {
					t.Errorf("a discard has asked for accept-loss: %v\n%s", askedForLoss, c.Warnings())
				}
				c.everyNodeServes(slices.Concat(c.backedUp, c.later))
			})
		})
	}
}

// everyNodeServes appends a record, and checks that each node as the leader has it and the earlier ones.
func (c *restoredMajority) everyNodeServes(earlier []string) {
	c.Helper()
	time.Sleep(40 * time.Second)
	want := slices.Concat(earlier, c.WriteKeys(c.Client(), "events", "e"))
	slices.Sort(want)
	for _, id := range c.IDs() {
		if err := c.Lead(id); err != nil {
			c.Fatalf("%v\n%s", err, c.Warnings())
		}
		if got := slices.Sorted(slices.Values(servedRecords(c.Separate))); !slices.Equal(got, want) {
			c.Errorf("node %d serves %q, want %q", id, got, want)
		}
	}
}

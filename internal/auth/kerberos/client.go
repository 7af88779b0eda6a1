package kerberos

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana/errorcode"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/types"
	"github.com/twmb/franz-go/pkg/sasl"
)

const (
	defaultService = "kafka"
	fetchTimeout   = 30 * time.Second // for all requests that one ticket takes
	fetchPause     = time.Second      // between two fetches for one host
)

// ErrNoTicket marks a login that failed before it reached the broker.
var ErrNoTicket = errors.New("no Kerberos ticket")

// A Client logs in to brokers. It implements sasl.Mechanism, and keeps one ticket for each host.
//
// A login must not wait for a KDC while it has a ticket, and a caller's short timeout must not keep
// a slow KDC from ever being heard. So a goroutine fetches each ticket, under its own timeout:
//
//  1. A login starts a fetch if the ticket is missing, has used up four fifths of its lifetime, or
//     seems to be refused. A host has at most one fetch at a time, and a pause after each.
//  2. A login waits for the fetch only if it has no unexpired ticket.
//  3. A failed fetch keeps the previous ticket.
type Client struct {
	config    *Config
	service   string
	keytab    *Keytab   // nil if the tickets come from cache
	cache     string    // the name of a ticket cache
	principal Principal // whom the cache must belong to; anybody if it has no components
	resolver  resolver

	mu    sync.Mutex
	hosts map[string]*hostTicket
}

// hostTicket is guarded by Client.mu.
type hostTicket struct {
	ticket    *ticket       // of the latest successful fetch
	refreshAt time.Time     // when ticket is due for replacement
	err       error         // of the latest fetch
	fetching  chan struct{} // non-nil during a fetch, and closed at its end
	pauseEnds time.Time     // no fetch starts earlier
	// unansweredSince is the time of the first login since the host last accepted one, or zero. A
	// mechanism is not told of a refusal, as follows when the host's old key has been removed.
	unansweredSince time.Time
}

// NewClient checks the credentials' files, but contacts no KDC. warn is as for OpenKeytab.
func NewClient(config *Config, l Login, warn func(error)) (*Client, error) {
	c := &Client{
		config: config, service: cmp.Or(l.Service, defaultService), cache: cmp.Or(l.TicketCache, config.TicketCache),
		resolver: net.DefaultResolver, hosts: map[string]*hostTicket{},
	}
	var err error
	switch {
	case l.Keytab+l.Keys != "":
		c.keytab, err = l.OpenKeytab(config, warn)
	case l.Principal != "":
		c.principal, err = ParsePrincipal(l.Principal, config.DefaultRealm)
	}
	if err != nil {
		return nil, err
	}
	return c, nil
}

// Name implements sasl.Mechanism.
func (*Client) Name() string { return Mechanism }

// Authenticate implements sasl.Mechanism.
func (c *Client) Authenticate(ctx context.Context, address string) (sasl.Session, []byte, error) {
	host, _, err := net.SplitHostPort(address)
	if err != nil {
		return nil, nil, err
	}
	s := &clientSession{client: c, host: normalHost(host), sequence: random31()}
	t, err := c.ticketFor(ctx, s.host)
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %w", ErrNoTicket, err)
	}
	s.key = randomKey(t.key.KeyType)
	authenticator := types.Authenticator{Cksum: flagsChecksum(gssapi.ContextFlagInteg), SubKey: s.key, SeqNumber: int64(s.sequence)}
	request, err := t.present(authenticator, keyusage.AP_REQ_AUTHENTICATOR, time.Now())
	if err != nil {
		return nil, nil, fmt.Errorf("%w: %w", ErrNoTicket, err)
	}
	token, err := contextToken(requestPrefix, request)
	return s, token, err
}

func (c *Client) ticketFor(ctx context.Context, host string) (*ticket, error) {
	t, fetching, err := c.takeTicket(host)
	if t != nil || fetching == nil {
		return t, err
	}
	select {
	case <-fetching:
		t, _, err = c.takeTicket(host)
		return t, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// takeTicket returns an unexpired ticket, or else the running fetch, if any, and the latest error.
func (c *Client) takeTicket(host string) (*ticket, <-chan struct{}, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.hosts[host] == nil {
		c.hosts[host] = new(hostTicket)
	}
	h, now := c.hosts[host], time.Now()
	refused := !h.unansweredSince.IsZero() && now.Sub(h.unansweredSince) > fetchPause
	if (refused || !now.Before(h.refreshAt)) && h.fetching == nil && !now.Before(h.pauseEnds) {
		h.fetching = make(chan struct{})
		go c.refresh(h, host)
	}
	if h.ticket == nil || !now.Before(h.ticket.expires) {
		return nil, h.fetching, cmp.Or(h.err, errors.New("the ticket from the KDC has already expired: check the clocks"))
	}
	if h.unansweredSince.IsZero() {
		h.unansweredSince = now
	}
	return h.ticket, nil, nil
}

func (c *Client) refresh(h *hostTicket, host string) {
	t, err := c.fetch(host)
	now := time.Now()
	c.mu.Lock()
	defer c.mu.Unlock()
	if err == nil {
		h.ticket = t
		h.refreshAt = now.Add(t.expires.Sub(now) / 5 * 4)
		h.unansweredSince = time.Time{}
	}
	h.err = err
	h.pauseEnds = now.Add(fetchPause)
	close(h.fetching)
	h.fetching = nil
}

// fetch gets a new ticket for a host. It asks DNS for another name only if the KDC does not know
// the given one.
func (c *Client) fetch(host string) (t *ticket, err error) {
	defer recoverMalformed(&err)
	ctx, cancel := context.WithTimeout(context.Background(), fetchTimeout)
	defer cancel()
	granting, err := c.grantingTicket(ctx)
	if err != nil {
		return nil, err
	}
	t, err = c.serviceTicket(ctx, granting, host)
	if _, unknown := refusedWith(err, errorcode.KDC_ERR_S_PRINCIPAL_UNKNOWN); unknown {
		if canonical := c.canonicalHost(ctx, host); canonical != "" && canonical != host {
			return c.serviceTicket(ctx, granting, canonical)
		}
	}
	return t, err
}

func (c *Client) grantingTicket(ctx context.Context) (*ticket, error) {
	if c.keytab != nil {
		t, err := c.logIn(ctx)
		if err != nil {
			return nil, fmt.Errorf("%s with the keytab %s: %w", c.keytab.principal, c.keytab.name, err)
		}
		return t, nil
	}
	t, err := readTicketCache(c.cache, time.Now())
	if err == nil && len(c.principal.Components) > 0 && !t.client.equal(c.principal) {
		return nil, fmt.Errorf("the ticket cache %s belongs to %s, not to %s", c.cache, t.client, c.principal)
	}
	return t, err
}

// A clientSession is one login. It asks for no AP-REP: the broker proves its identity by signing
// its wrap token with the session's new key.
type clientSession struct {
	client   *Client
	host     string
	key      key
	sequence uint32
}

// Challenge implements sasl.Session.
func (s *clientSession) Challenge(challenge []byte) (done bool, response []byte, err error) {
	defer recoverMalformed(&err)
	if err := acceptorSide.verifyLayer(s.key, challenge); err != nil {
		return false, nil, err
	}
	s.client.accepted(s.host)
	response, err = initiatorSide.signLayer(s.key, s.sequence)
	return err == nil, response, err
}

func (c *Client) accepted(host string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.hosts[host].unansweredSince = time.Time{}
}

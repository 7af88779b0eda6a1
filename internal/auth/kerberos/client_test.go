package kerberos

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"strconv"
	"sync"
	"testing"
	"time"

	"golang.org/x/crypto/cryptobyte"

	"sluice/internal/auth/kerberos/kerberostest"
)

type fixture struct {
	realm    *kerberostest.Realm
	kdc      string
	stopKDC  func()
	acceptor *Acceptor
	client   *Client
}

func newFixture(t *testing.T) *fixture {
	f := &fixture{realm: kerberostest.NewRealm(t)}
	f.kdc, f.stopKDC = f.realm.StartKDC()
	f.acceptor = newAcceptor(f.realm, f.realm.Add(service))
	f.use(Login{Principal: "alice", Keytab: f.realm.Keytab("alice.keytab", f.realm.Add("alice"))}, f.kdc)
	return f
}

func (f *fixture) use(l Login, kdcs ...string) {
	f.client = must(NewClient(must(LoadConfig([]string{f.realm.Config(kdcs...)})), l, nil))
}

func (f *fixture) logIn(address string) error {
	session, token, err := f.client.Authenticate(context.Background(), address)
	if err != nil {
		return err
	}
	e := f.acceptor.Begin()
	challenge, _, err := e.Step(token, time.Now())
	if err != nil {
		return err
	}
	_, token, err = session.Challenge(challenge)
	if err != nil {
		return err
	}
	_, _, err = e.Step(token, time.Now())
	return err
}

// age waits for a running fetch, and moves the client's deadlines as if d had passed.
func (f *fixture) age(d time.Duration) {
	c := f.client
	c.mu.Lock()
	h := c.hosts["broker"]
	fetching := h.fetching
	c.mu.Unlock()
	if fetching != nil {
		<-fetching
	}
	h.refreshAt, h.pauseEnds, h.ticket.expires = h.refreshAt.Add(-d), h.pauseEnds.Add(-d), h.ticket.expires.Add(-d)
	if !h.unansweredSince.IsZero() {
		h.unansweredSince = h.unansweredSince.Add(-d)
	}
}

func TestClient_SharesAndRenewsItsTicket(t *testing.T) {
	f := newFixture(t)
	var logins sync.WaitGroup
	for range 4 {
		logins.Go(func() { wantError(t, "first", f.logIn("Broker.:9092"), "") })
	}
	logins.Wait()
	f.age(50 * time.Minute)
	if got := f.realm.Requests(); got != 4 { // the KDC refuses the first request of each kind
		t.Errorf("%d requests for one ticket", got)
	}
	wantError(t, "renewing", f.logIn("broker:9092"), "")
	f.age(50 * time.Minute)
	f.stopKDC()
	wantError(t, "renewed, without a KDC", f.logIn("broker:9092"), "")
	f.age(11 * time.Minute)
	wantError(t, "expired, without a KDC", f.logIn("broker:9092"), "no KDC of EXAMPLE.TEST responded")
}

func TestClient_ReplacesARefusedTicket(t *testing.T) {
	f := newFixture(t)
	wantError(t, "at the start", f.logIn("broker:9092"), "")
	f.realm.Keytab("broker.keytab", f.realm.Add(service))
	f.realm.Keytab("alice.keytab", f.realm.Add("alice"))
	for range 2 {
		wantError(t, "with the old ticket", f.logIn("broker:9092"), "another key")
		f.age(2 * fetchPause)
	}
	wantError(t, "with a new ticket", f.logIn("broker:9092"), "")
}

// Nothing protects an AS-REQ. Whoever redirects it to a service of their own learns the session key, and
// could then forge the broker's ticket.
func TestClient_RefusesALoginToAnotherService(t *testing.T) {
	f := newFixture(t)
	f.realm.Add("forger/" + kerberostest.Name)
	proxy := must(net.Listen("tcp", "127.0.0.1:0"))
	defer proxy.Close()
	go func() {
		for {
			client, err := proxy.Accept()
			if err != nil {
				return
			}
			length := must(io.ReadAll(io.LimitReader(client, 4)))
			request := must(io.ReadAll(io.LimitReader(client, int64(binary.BigEndian.Uint32(length)))))
			kdc := must(net.Dial("tcp", f.kdc))
			must(kdc.Write(append(length, bytes.ReplaceAll(request, []byte("krbtgt"), []byte("forger"))...)))
			must(io.Copy(client, kdc))
			kdc.Close()
			client.Close()
		}
	}()
	f.use(Login{Principal: "alice", Keytab: f.client.keytab.name}, proxy.Addr().String())
	wantError(t, "redirected", f.logIn("broker:9092"), "is for forger/EXAMPLE.TEST@EXAMPLE.TEST")
}

func TestClient_ExplainsFailures(t *testing.T) {
	f := newFixture(t)
	wantError(t, "unknown host", f.logIn("other:9092"), "kafka/other@EXAMPLE.TEST: the KDC responded (7) KDC_ERR_S_PRINCIPAL_UNKNOWN")
	f.realm.Add("alice")
	err := f.logIn("broker:9092")
	wantError(t, "old key", err, "KDC_ERR_PREAUTH_FAILED")
	if !errors.Is(err, ErrNoTicket) {
		t.Error("not marked as ErrNoTicket")
	}
	f.use(Login{Principal: "alice", Keytab: f.client.keytab.name})
	wantError(t, "no KDC", f.logIn("broker:9092"), "no KDC is known")
}

func TestClient_TriesEachKDC(t *testing.T) {
	f := newFixture(t)
	other := must(net.Listen("tcp", "127.0.0.1:0"))
	defer other.Close()
	go func() {
		for conn, err := other.Accept(); err == nil; conn, err = other.Accept() {
			conn.Write([]byte("HTTP/1.1 400 Bad Request\r\n\r\n"))
			conn.Close()
		}
	}()
	f.use(Login{Principal: "alice", Keytab: f.client.keytab.name}, other.Addr().String(), f.kdc)
	wantError(t, "second KDC", f.logIn("broker:9092"), "")
}

func TestClient_RefusesABrokerWithoutTheKey(t *testing.T) {
	session, _, err := newFixture(t).client.Authenticate(t.Context(), "broker:9092")
	wantError(t, "ticket", err, "")
	_, _, err = session.Challenge(must(acceptorSide.signLayer(randomKey(aes256), 0)))
	wantError(t, "challenge", err, "wrong checksum")
}

// fakeDNS knows a KDC, the address 127.0.0.1 of the host broker, and an alias of that host.
type fakeDNS struct{ kdc string }

func (d fakeDNS) LookupSRV(context.Context, string, string, string) (string, []*net.SRV, error) {
	host, port, err := net.SplitHostPort(d.kdc)
	return "", []*net.SRV{{Target: host, Port: uint16(must(strconv.Atoi(port)))}}, err
}
func (fakeDNS) LookupCNAME(context.Context, string) (string, error)  { return "broker.", nil }
func (fakeDNS) LookupAddr(context.Context, string) ([]string, error) { return []string{"Broker."}, nil }

func TestClient_UsesDNSOnlyIfAllowed(t *testing.T) {
	f := newFixture(t)
	login := Login{Principal: "alice", Keytab: f.client.keytab.name}
	f.client.resolver = fakeDNS{f.kdc}
	wantError(t, "look-ups off", f.logIn("127.0.0.1:9092"), "kafka/127.0.0.1@EXAMPLE.TEST")
	f.use(login)
	f.client.resolver = fakeDNS{f.kdc}
	f.client.config.LookUpKDCs, f.client.config.LookUpHosts, f.client.config.LookUpAddresses = true, true, true
	wantError(t, "address", f.logIn("127.0.0.1:9092"), "")
	wantError(t, "unrelated alias", f.logIn("alias:9092"), "kafka/alias@EXAMPLE.TEST")
}

// ticketCache returns what kinit would write for alice.
func ticketCache(granting kerberostest.Key, issued time.Time) []byte {
	content := kerberostest.NewTicket("alice", aes256, issued)
	sealed := must(granting.Seal(content))
	var b cryptobyte.Builder
	counted := func(value string) { b.AddUint32(uint32(len(value))); b.AddBytes([]byte(value)) }
	principal := func(components ...string) {
		b.AddUint32(1)
		b.AddUint32(uint32(len(components)))
		for _, part := range append([]string{kerberostest.Name}, components...) {
			counted(part)
		}
	}
	b.AddBytes([]byte{5, 4, 0, 0})
	principal("alice")
	principal("alice")
	principal("krbtgt", kerberostest.Name)
	b.AddUint16(uint16(aes256))
	counted(string(content.Key.KeyValue))
	b.AddUint64(0)
	b.AddUint32(uint32(content.EndTime.Unix()))
	b.AddBytes(make([]byte, 4+1+4+4+4))
	counted(string(must(sealed.Marshal())))
	counted("")
	return b.BytesOrPanic()
}

func TestClient_TicketCache(t *testing.T) {
	f := newFixture(t)
	granting, path := f.realm.Add("krbtgt/"+kerberostest.Name), filepath.Join(t.TempDir(), "cache")
	valid := ticketCache(granting, time.Now())
	for want, test := range map[string]struct {
		content []byte
		login   Login
	}{
		"":                         {valid, Login{TicketCache: "FILE:" + path, Principal: "alice"}},
		"not to bob@EXAMPLE.TEST":  {valid, Login{TicketCache: path, Principal: "bob"}},
		"is not a file":            {valid, Login{TicketCache: "KEYRING:persistent:0"}},
		"cannot read":              {valid, Login{TicketCache: path + "x"}},
		"is damaged":               {valid[:len(valid)-1], Login{TicketCache: path}},
		"not a ticket cache":       {[]byte("text"), Login{TicketCache: path}},
		"expired at 1970-01-01T01": {ticketCache(granting, time.Unix(0, 0)), Login{TicketCache: path}},
	} {
		os.WriteFile(path, test.content, 0o600)
		f.use(test.login, f.kdc)
		wantError(t, "login", f.logIn("broker:9092"), want)
	}
}

func FuzzTicketCache(f *testing.F) {
	f.Add(ticketCache(kerberostest.NewRealm(f).Add("krbtgt/"+kerberostest.Name), noon))
	f.Fuzz(func(t *testing.T, content []byte) {
		if granting, err := parseTicketCache(content); (granting == nil) == (err == nil) || errors.Is(err, errMalformed) {
			t.Errorf("%v, %v", granting, err)
		}
	})
}

func TestFromJAAS(t *testing.T) {
	for _, test := range []struct {
		options map[string]string
		want    Login
		err     string
	}{
		{map[string]string{"useKeyTab": "TRUE", "keyTab": "k", "principal": "p"}, Login{Principal: "p", Keytab: "k", Service: "s"}, ""},
		{map[string]string{"useTicketCache": "true", "keyTab": "k", "ticketCache": "c"}, Login{TicketCache: "c", Service: "s"}, ""},
		{map[string]string{"keyTab": "k", "principal": "p"}, Login{}, "needs useKeyTab=true"},
		{map[string]string{"useTicketCache": "true", "serviceName": "x"}, Login{}, "serviceName is x"},
	} {
		got, err := FromJAAS(test.options, "s")
		wantError(t, "options", err, test.err)
		if err == nil && got != test.want {
			t.Errorf("%v: got %+v", test.options, got)
		}
	}
}

package kerberos

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana/etypeID"
	"github.com/jcmturner/gokrb5/v8/iana/flags"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"

	"sluice/internal/auth/kerberos/kerberostest"
)

const (
	aes256  = etypeID.AES256_CTS_HMAC_SHA1_96
	service = "kafka/broker"
)

var noon = time.Date(2030, 1, 1, 12, 0, 0, 0, time.UTC)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func newAcceptor(realm *kerberostest.Realm, keys ...kerberostest.Key) *Acceptor {
	config := must(LoadConfig([]string{realm.Config()}))
	keytab := must(Login{Principal: service, Keytab: realm.Keytab("broker.keytab", keys...)}.OpenKeytab(config, nil))
	return &Acceptor{Keytab: keytab, Config: config, Replays: new(ReplayCache)}
}

// A forgery is the parts of a client's first token. newForgery returns a valid one.
type forgery struct {
	service       kerberostest.Key
	ticket        messages.EncTicketPart
	authenticator types.Authenticator
	tamper        func(*messages.APReq)
}

func newForgery(service kerberostest.Key) *forgery {
	ticket := kerberostest.NewTicket("alice", service.KeyType, noon)
	return &forgery{service, ticket, types.Authenticator{
		AVNO: 5, CName: ticket.CName, CRealm: ticket.CRealm, CTime: noon, Cusec: 7, SeqNumber: 42, Cksum: flagsChecksum(0),
	}, func(*messages.APReq) {}}
}

func (f *forgery) token() []byte {
	request := must(messages.NewAPReq(must(f.service.Seal(f.ticket)), f.ticket.Key, f.authenticator))
	f.tamper(&request)
	return must(contextToken(requestPrefix, must(request.Marshal())))
}

func wrap(payload string, k key) []byte {
	return must(must(gssapi.NewInitiatorWrapToken([]byte(payload), k)).Marshal())
}

func present(a *Acceptor, token []byte) error {
	_, _, err := a.Begin().Step(token, noon)
	return err
}

func wantError(t *testing.T, what string, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("%s: got %v, want %q", what, err, want)
	}
}

func TestExchange_LogsIn(t *testing.T) {
	for _, encryptionType := range []int32{17, 18, 19, 20} {
		for _, mutual := range []bool{false, true} {
			t.Run(fmt.Sprint(encryptionType, mutual), func(t *testing.T) {
				own := kerberostest.Key{EncryptionKey: kerberostest.RandomKey(encryptionType), Principal: service, Version: 1}
				e, f := newAcceptor(kerberostest.NewRealm(t), own).Begin(), newForgery(own)
				signing := f.ticket.Key
				if mutual { // as librdkafka does
					signing = kerberostest.RandomKey(encryptionType)
					f.authenticator.SubKey, f.authenticator.Cksum = signing, flagsChecksum(gssapi.ContextFlagMutual)
				}
				challenge, done, err := e.Step(f.token(), noon)
				if mutual {
					var reply messages.APRep
					var content messages.EncAPRepPart
					message, _ := parseContextToken(replyPrefix, challenge)
					err := errors.Join(err, reply.Unmarshal(message), decrypt(reply.EncPart, f.ticket.Key, keyusage.AP_REP_ENCPART, &content))
					if err != nil || done || !content.CTime.Equal(noon) || content.Cusec != 7 || content.SequenceNumber != 42 {
						t.Fatalf("AP-REP %+v, %v", content, err)
					}
					challenge, done, err = e.Step(nil, noon)
					wantError(t, "acknowledgement", err, "")
				}
				var offer gssapi.WrapToken
				if err := errors.Join(err, offer.Unmarshal(challenge, true)); err != nil || done || offer.SndSeqNum != 42 ||
					!must(offer.Verify(signing, keyusage.GSSAPI_ACCEPTOR_SEAL)) || string(offer.Payload) != "\x01\x00\x00\x00" {
					t.Fatalf("offer %+v, %v", offer, err)
				}
				_, done, err = e.Step(wrap("\x01\x00\x00\x00admin@EXAMPLE.TEST", signing), noon)
				if client, _ := e.Client(); err != nil || !done || client.String() != "alice@EXAMPLE.TEST" {
					t.Errorf("logged in as %s: %v, %v", client, done, err)
				}
			})
		}
	}
}

func TestExchange_ChecksTheFirstToken(t *testing.T) {
	realm := kerberostest.NewRealm(t)
	own, other := realm.Add(service), realm.Add("HTTP/broker")
	rc4 := kerberostest.Key{EncryptionKey: kerberostest.RandomKey(etypeID.RC4_HMAC), Principal: service, Version: 1}
	a := newAcceptor(realm, own, other, rc4)
	tamper := func(change func(*messages.APReq)) func(*forgery) { return func(f *forgery) { f.tamper = change } }
	for name, test := range map[string]struct {
		change func(*forgery)
		want   string
	}{
		"expired":              {func(f *forgery) { f.ticket.EndTime = noon.Add(-301 * time.Second) }, "expired at 2030-01-01T11:54:59Z"},
		"expired within skew":  {func(f *forgery) { f.ticket.EndTime = noon.Add(-300 * time.Second) }, ""},
		"postdated":            {func(f *forgery) { f.ticket.StartTime = noon.Add(301 * time.Second) }, "not valid yet"},
		"issued in the future": {func(f *forgery) { f.ticket.AuthTime = noon.Add(time.Hour) }, "not valid yet"},
		"invalid flag":         {func(f *forgery) { types.SetFlag(&f.ticket.Flags, flags.Invalid) }, "not valid yet"},
		"anonymous":            {func(f *forgery) { f.ticket.CName.NameString = []string{"WELLKNOWN", "ANONYMOUS"} }, "anonymous"},
		"slow clock":           {func(f *forgery) { f.authenticator.CTime = noon.Add(-301 * time.Second) }, "off by 5m1s"},
		"fast clock":           {func(f *forgery) { f.authenticator.CTime = noon.AddDate(7000, 0, 0) }, "clock is off"},
		"other name":           {func(f *forgery) { f.authenticator.CName.NameString = []string{"admin"} }, "different clients"},
		"other realm":          {func(f *forgery) { f.ticket.CRealm = "OTHER.TEST" }, "different clients"},
		"other service":        {func(f *forgery) { f.service = other }, `for "HTTP/broker@EXAMPLE.TEST"`},
		"relabelled service":   {func(f *forgery) { f.service.EncryptionKey = other.EncryptionKey }, "another key"},
		"upper-case host":      {func(f *forgery) { f.service.Principal = "kafka/BROKER" }, ""},
		"wrong key version":    {func(f *forgery) { f.service.Version = 9 }, ""},
		"missing key type":     {func(f *forgery) { f.service.EncryptionKey = kerberostest.RandomKey(17) }, "no key of encryption type 17"},
		"RC4 ticket":           {func(f *forgery) { f.service = rc4 }, "RC4 is refused"},
		"RC4 session key":      {func(f *forgery) { f.ticket.Key = rc4.EncryptionKey }, "RC4 is refused"},
		"RC4 subkey":           {func(f *forgery) { f.authenticator.SubKey = rc4.EncryptionKey }, "RC4 is refused"},
		"short subkey":         {func(f *forgery) { f.authenticator.SubKey = key{KeyType: aes256, KeyValue: []byte{1}} }, "1 bytes instead of 32"},
		"no GSS-API flags":     {func(f *forgery) { f.authenticator.Cksum.Checksum = []byte{1} }, "no GSS-API flags"},
		"short ticket":         {tamper(func(r *messages.APReq) { r.Ticket.EncPart.Cipher = []byte{1} }), "too short"},
		"short authenticator":  {tamper(func(r *messages.APReq) { r.EncryptedAuthenticator.Cipher = nil }), "too short"},
		"altered ticket":       {tamper(func(r *messages.APReq) { r.Ticket.EncPart.Cipher[40]++ }), "another key"},
		"nameless service":     {tamper(func(r *messages.APReq) { r.Ticket.SName.NameString = nil }), "the ticket is for"},
		"huge":                 {tamper(func(r *messages.APReq) { r.Ticket.EncPart.Cipher = make([]byte, maxTokenBytes) }), "larger than"},
		"content in the clear": {func(f *forgery) { // the library decodes this field from the wire
			f.service.EncryptionKey = kerberostest.RandomKey(aes256)
			f.tamper = func(r *messages.APReq) { r.Ticket.DecryptedEncPart = f.ticket }
		}, "another key"},
	} {
		f := newForgery(own)
		test.change(f)
		wantError(t, name, present(a, f.token()), test.want)
	}
}

func TestExchange_ChecksTheLastToken(t *testing.T) {
	realm := kerberostest.NewRealm(t)
	own := realm.Add(service)
	a := newAcceptor(realm, own)
	f := newForgery(own)
	valid := wrap("\x01\x00\x00\x00", f.ticket.Key)
	rotated := slices.Concat(valid[:16], valid[20:], valid[16:20])
	binary.BigEndian.PutUint16(rotated[6:], 12)
	unsigned := slices.Clone(valid[:20])
	binary.BigEndian.PutUint16(unsigned[4:], 0)
	for name, test := range map[string]struct {
		token []byte
		want  string
	}{
		"rotated":     {rotated, ""},
		"empty":       {nil, "want a wrap token"},
		"reflected":   {must(acceptorSide.signLayer(f.ticket.Key, 42)), "want a wrap token"},
		"other key":   {wrap("\x01\x00\x00\x00", own.EncryptionKey), "wrong checksum"},
		"no checksum": {unsigned, "wrong checksum"},
		"encryption":  {wrap("\x04\x00\xff\xff", f.ticket.Key), "security layer"},
		"no payload":  {wrap("", f.ticket.Key), "security layer"},
	} {
		e := a.Begin()
		_, _, err := e.Step(f.token(), noon)
		wantError(t, name, err, "")
		_, done, err := e.Step(test.token, noon)
		wantError(t, name, err, test.want)
		if _, again, _ := e.Step(valid, noon); again || done != (err == nil) {
			t.Errorf("%s: done %v, and at another attempt %v", name, done, again)
		}
	}
}

// At no time is a token accepted twice, also if its unprotected parts change.
func TestExchange_RefusesReplays(t *testing.T) {
	realm := kerberostest.NewRealm(t)
	own := realm.Add(service)
	a, token := newAcceptor(realm, own), newForgery(own).token()
	accepted := 0
	for now := noon.Add(-6 * time.Minute); now.Before(noon.Add(8 * time.Minute)); now = now.Add(30 * time.Second) {
		for _, token := range [][]byte{token, bytes.Replace(token, []byte("broker"), []byte("BROKER"), 1)} {
			if _, _, err := a.Begin().Step(token, now); err == nil {
				accepted++
			}
		}
	}
	if accepted != 1 {
		t.Errorf("accepted %d times", accepted)
	}
}

func TestReplayCache_IsBounded(t *testing.T) {
	var c ReplayCache
	add := func(client string, n int, at time.Time) error {
		return c.add(client, fmt.Append(nil, client, n), at, at.Add(-5*time.Minute))
	}
	for n := range maxLoginsPerPrincipal {
		wantError(t, "within the limit", add("busy", n, noon), "")
	}
	wantError(t, "over the limit", add("busy", -1, noon), "too many")
	wantError(t, "another principal", add("quiet", 0, noon), "")
	wantError(t, "later", add("busy", 0, noon.Add(7*time.Minute)), "")
	if len(c.minutes) != 1 {
		t.Errorf("%d minutes are kept", len(c.minutes))
	}
}

func TestKeytab_Rotates(t *testing.T) {
	realm := kerberostest.NewRealm(t)
	first, second := realm.Add(service), realm.Add(service)
	a, warnings := newAcceptor(realm, first), 0
	a.Keytab.warn = func(error) { warnings++ }
	expect := func(state, ofFirst, ofSecond string) {
		t.Helper()
		wantError(t, state+", first key", present(a, newForgery(first).token()), ofFirst)
		wantError(t, state+", second key", present(a, newForgery(second).token()), ofSecond)
	}
	expect("at the start", "", "key version 2")
	path := realm.Keytab("broker.keytab", first, second)
	expect("both keys", "", "")
	os.Truncate(path, 30)
	expect("half written", "", "")
	os.Remove(path)
	expect("missing", "", "")
	realm.Keytab("broker.keytab", second)
	expect("old key removed", "key version 1", "")
	realm.Keytab("broker.keytab")
	expect("emptied", "no AES key", "no AES key")
	if warnings != 1 {
		t.Errorf("%d warnings", warnings)
	}
}

func TestOpenKeytab_ErrorsShowNoKey(t *testing.T) {
	realm := kerberostest.NewRealm(t)
	own := realm.Add(service)
	path := realm.Keytab("keytab", own, own)
	content := must(os.ReadFile(path))
	for length := range content {
		if _, err := parseKeytab(content[:length], Principal{}); err != nil && strings.Contains(err.Error(), string(own.KeyValue[:8])) {
			t.Fatalf("%d bytes: %q", length, err)
		}
	}
	_, err := OpenKeytab(path, Principal{[]string{"kafka", "other"}, kerberostest.Name}, nil)
	wantError(t, "another principal", err, "no AES key of kafka/other@EXAMPLE.TEST")
}

// The fuzzer cannot get past a checksum, so the target also encrypts its input, as the holder of a
// ticket could. It calls accept, because Step would hide a panic.
func FuzzAcceptor(f *testing.F) {
	realm := kerberostest.NewRealm(f)
	own := realm.Add(service)
	a, forged := newAcceptor(realm, own), newForgery(own)
	f.Add(forged.token())
	f.Add(must(forged.authenticator.Marshal()))
	f.Add(wrap("\x01\x00\x00\x00", kerberostest.RandomKey(aes256)))
	stranger := newAcceptor(kerberostest.NewRealm(f), realm.Add(service))
	f.Fuzz(func(t *testing.T, input []byte) {
		if _, err := stranger.Begin().accept(input, noon); err == nil {
			t.Error("a ticket was accepted without its key")
		}
		if initiatorSide.verifyLayer(forged.ticket.Key, input) == nil {
			t.Error("a wrap token was accepted without its key")
		}
		forged.tamper = func(r *messages.APReq) {
			r.EncryptedAuthenticator = must(encrypt(input, forged.ticket.Key, keyusage.AP_REQ_AUTHENTICATOR))
		}
		e := a.Begin()
		if _, err := e.accept(forged.token(), noon); err == nil && e.client.String() != "alice@EXAMPLE.TEST" {
			t.Errorf("the authenticator changed the client to %s", e.client)
		}
	})
}

func FuzzKeytab(f *testing.F) {
	realm := kerberostest.NewRealm(f)
	f.Add(must(os.ReadFile(realm.Keytab("keytab", realm.Add("alice"), realm.Add("alice")))))
	f.Fuzz(func(t *testing.T, content []byte) {
		keys, _ := parseKeytab(content, Principal{[]string{"alice"}, kerberostest.Name})
		for _, k := range keys {
			if _, err := encrypt(nil, k.key, 1); err != nil {
				t.Error(err)
			}
		}
	})
}

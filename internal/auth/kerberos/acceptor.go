package kerberos

import (
	"encoding/asn1"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana"
	"github.com/jcmturner/gokrb5/v8/iana/flags"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/iana/msgtype"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

// maxTokenBytes is twice the largest token that Windows makes.
const maxTokenBytes = 128 << 10

// An Acceptor verifies the tickets for one service. It never contacts a KDC.
type Acceptor struct {
	Keytab  *Keytab // of the service
	Config  *Config
	Replays *ReplayCache // shared by all acceptors of a node, which may have the same keys
}

type step uint8

const (
	awaitingTicket          step = iota
	awaitingAcknowledgement      // of the AP-REP, which only a client that asks for it gets
	awaitingLayer
	ended
)

// An Exchange is the server side of one login.
type Exchange struct {
	acceptor *Acceptor
	next     step

	client Principal // set once the ticket is decrypted, whether or not it is valid
	// Set once the ticket and the authenticator are verified:
	key      key // signs the wrap tokens
	sequence uint32
}

// Begin starts a login.
func (a *Acceptor) Begin() *Exchange { return &Exchange{acceptor: a} }

// Client returns the principal that the KDC wrote into the ticket, if that could be decrypted. The
// peer has proved to be that principal only once Step has returned done.
func (e *Exchange) Client() (p Principal, known bool) { return e.client, len(e.client.Components) > 0 }

// Step consumes a client's token and returns the server's. An error ends the exchange.
func (e *Exchange) Step(token []byte, now time.Time) (challenge []byte, done bool, err error) {
	defer recoverMalformed(&err)
	current := e.next
	e.next = ended
	switch {
	case len(token) > maxTokenBytes:
		err = fmt.Errorf("the token is larger than %d bytes", maxTokenBytes)
	case current == awaitingTicket:
		challenge, err = e.accept(token, now)
	case current == awaitingAcknowledgement && len(token) == 0:
		challenge, err = e.offerLayer()
	case current == awaitingLayer:
		err = initiatorSide.verifyLayer(e.key, token)
		done = err == nil
	default:
		err = errors.New("unexpected token")
	}
	return challenge, done, err
}

func (e *Exchange) offerLayer() ([]byte, error) {
	e.next = awaitingLayer
	return acceptorSide.signLayer(e.key, e.sequence)
}

// accept verifies an AP-REQ (RFC 4120, section 3.2.3). The replay cache comes last, so that only
// the holder of a valid ticket can add to it. Like Kafka, it ignores the addresses in a ticket.
func (e *Exchange) accept(token []byte, now time.Time) ([]byte, error) {
	var request messages.APReq
	if message, ok := parseContextToken(requestPrefix, token); !ok || request.Unmarshal(message) != nil {
		return nil, fmt.Errorf("%w: want an AP-REQ in a GSS-API token", errMalformed)
	}
	a := e.acceptor
	ticket, err := a.openTicket(request.Ticket)
	if err != nil {
		return nil, err
	}
	e.client = Principal{ticket.CName.NameString, ticket.CRealm}
	if err := a.checkTicket(ticket, now); err != nil {
		return nil, err
	}
	var authenticator types.Authenticator
	if err := decrypt(request.EncryptedAuthenticator, ticket.Key, keyusage.AP_REQ_AUTHENTICATOR, &authenticator); err != nil {
		return nil, fmt.Errorf("cannot decrypt the authenticator: %w", err)
	}
	if err := a.checkAuthenticator(authenticator, e.client, now); err != nil {
		return nil, err
	}
	requested, err := contextFlags(authenticator.Cksum)
	if err != nil {
		return nil, err
	}
	e.key, e.sequence = ticket.Key, uint32(authenticator.SeqNumber)
	if authenticator.SubKey.KeyType != 0 {
		e.key = authenticator.SubKey
	}
	if err := a.permit(e.key.KeyType); err != nil {
		return nil, err
	}
	if err := a.Replays.add(e.client.String(), request.EncryptedAuthenticator.Cipher, authenticator.CTime, now.Add(-a.Config.ClockSkew)); err != nil {
		return nil, err
	}
	if requested&gssapi.ContextFlagMutual == 0 {
		return e.offerLayer()
	}
	e.next = awaitingAcknowledgement
	return replyToken(messages.EncAPRepPart{CTime: authenticator.CTime, Cusec: authenticator.Cusec, SequenceNumber: int64(e.sequence)}, ticket.Key)
}

func (a *Acceptor) permit(encryptionType int32) error {
	if !slices.Contains(a.Config.EncryptionTypes, encryptionType) {
		return errEncryptionType(encryptionType)
	}
	return nil
}

// openTicket decrypts a ticket with the service's own keys, whatever else the keytab holds.
func (a *Acceptor) openTicket(t messages.Ticket) (content messages.EncTicketPart, err error) {
	// Active Directory repeats the name in the letter case of the client's request.
	if named, own := (Principal{t.SName.NameString, t.Realm}), a.Keytab.principal; !strings.EqualFold(named.String(), own.String()) {
		return content, fmt.Errorf("the ticket is for %.256q, but this listener is %s", named, own)
	}
	if err := a.permit(t.EncPart.EType); err != nil {
		return content, err
	}
	keys, err := a.Keytab.current()
	if err != nil {
		return content, err
	}
	k, err := keys.keyFor(t.EncPart)
	if err == nil {
		err = decrypt(t.EncPart, k, keyusage.KDC_REP_TICKET, &content)
	}
	if err != nil {
		return content, fmt.Errorf("cannot decrypt the ticket, which names key version %d: %w", t.EncPart.KVNO, err)
	}
	return content, nil
}

func (a *Acceptor) checkTicket(t messages.EncTicketPart, now time.Time) error {
	start := t.StartTime
	if start.IsZero() {
		start = t.AuthTime
	}
	switch skew := a.Config.ClockSkew; {
	case len(t.CName.NameString) == 0 || t.CName.NameString[0] == "WELLKNOWN":
		return errors.New("the ticket is anonymous")
	case t.Flags.At(flags.Invalid) != 0 || start.After(now.Add(skew)):
		return errors.New("the ticket is not valid yet")
	case t.EndTime.Before(now.Add(-skew)):
		return fmt.Errorf("the ticket expired at %s", t.EndTime.Format(time.RFC3339))
	}
	return a.permit(t.Key.KeyType)
}

func (a *Acceptor) checkAuthenticator(authenticator types.Authenticator, client Principal, now time.Time) error {
	if !client.equal(Principal{authenticator.CName.NameString, authenticator.CRealm}) {
		return errors.New("the authenticator and the ticket name different clients")
	}
	if off := now.Sub(authenticator.CTime).Abs(); off > a.Config.ClockSkew {
		return fmt.Errorf("the client's clock is off by %v, and clockskew allows %v", off.Round(time.Second), a.Config.ClockSkew)
	}
	return nil
}

// replyToken encodes an AP-REP, which the library can only decode.
func replyToken(content messages.EncAPRepPart, sessionKey key) ([]byte, error) {
	plaintext, err := asn1.MarshalWithParams(content, "application,explicit,tag:27")
	if err != nil {
		return nil, err
	}
	encrypted, err := encrypt(plaintext, sessionKey, keyusage.AP_REP_ENCPART)
	if err != nil {
		return nil, err
	}
	reply := messages.APRep{PVNO: iana.PVNO, MsgType: msgtype.KRB_AP_REP, EncPart: encrypted}
	message, err := asn1.MarshalWithParams(reply, "application,explicit,tag:15")
	if err != nil {
		return nil, err
	}
	return contextToken(replyPrefix, message)
}

package kerberos

// The requests to a KDC (RFC 4120, sections 3.1 and 3.3). The library's client is not used: it
// cannot be cancelled, leaves goroutines behind, and reads replies of any size.

import (
	"cmp"
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/jcmturner/gokrb5/v8/iana"
	"github.com/jcmturner/gokrb5/v8/iana/errorcode"
	"github.com/jcmturner/gokrb5/v8/iana/flags"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/iana/msgtype"
	"github.com/jcmturner/gokrb5/v8/iana/nametype"
	"github.com/jcmturner/gokrb5/v8/iana/patype"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

const (
	requestedLifetime = 24 * time.Hour // the KDC shortens it to its own limit
	maxRealms         = 8              // on the way to a service
	grantingName      = "krbtgt"
)

// A ticket is what a client needs to log in to one service. It is immutable.
type ticket struct {
	sealed  messages.Ticket
	key     key // the session key
	client  Principal
	service Principal // as the KDC confirmed it; unset in a ticket from a cache
	expires time.Time
}

// grantingService is the service in issuer whose tickets the KDCs of realm accept.
func grantingService(realm, issuer string) Principal {
	return Principal{[]string{grantingName, realm}, issuer}
}

// random31 returns a number that fits ASN.1 integers, whether a peer reads them signed or not.
func random31() uint32 {
	var b [4]byte
	_, _ = rand.Read(b[:]) // never fails
	return binary.BigEndian.Uint32(b[:]) >> 1
}

// present returns an AP-REQ. It fills in the authenticator's name and time.
func (t *ticket) present(a types.Authenticator, usage uint32, now time.Time) ([]byte, error) {
	a.AVNO, a.CName, a.CRealm = iana.PVNO, t.client.name(), t.client.Realm
	a.CTime, a.Cusec = now.UTC(), now.Nanosecond()/1000
	plaintext, err := a.Marshal()
	if err != nil {
		return nil, err
	}
	encrypted, err := encrypt(plaintext, t.key, usage)
	if err != nil {
		return nil, err
	}
	request := messages.APReq{
		PVNO: iana.PVNO, MsgType: msgtype.KRB_AP_REQ, APOptions: types.NewKrbFlags(), Ticket: t.sealed, EncryptedAuthenticator: encrypted,
	}
	return request.Marshal()
}

func newRequest(messageType int, service Principal, encryptionTypes []int32) messages.KDCReqFields {
	name := types.PrincipalName{NameType: nametype.KRB_NT_SRV_HST, NameString: service.Components}
	if service.Components[0] == grantingName {
		name.NameType = nametype.KRB_NT_SRV_INST
	}
	return messages.KDCReqFields{PVNO: iana.PVNO, MsgType: messageType, ReqBody: messages.KDCReqBody{
		KDCOptions: types.NewKrbFlags(), SName: name, Realm: service.Realm, EType: encryptionTypes,
		Till: time.Now().UTC().Add(requestedLifetime), Nonce: int(random31()),
	}}
}

// openReply returns the ticket in a KDC's reply to a request.
func openReply(reply messages.KDCRepFields, request messages.KDCReqFields, k key, usage uint32) (*ticket, error) {
	var content messages.EncKDCRepPart
	if err := decrypt(reply.EncPart, k, usage, &content); err != nil {
		return nil, fmt.Errorf("cannot decrypt the KDC's reply: %w", err)
	}
	if content.Nonce != request.ReqBody.Nonce {
		return nil, errors.New("the KDC's reply belongs to another request")
	}
	return &ticket{
		sealed: reply.Ticket, key: content.Key, expires: content.EndTime,
		client: Principal{reply.CName.NameString, reply.CRealm}, service: Principal{content.SName.NameString, content.SRealm},
	}, nil
}

// logIn gets a ticket-granting ticket with the keys of a keytab.
func (c *Client) logIn(ctx context.Context) (*ticket, error) {
	keys, err := c.keytab.current()
	if err != nil {
		return nil, err
	}
	usable := slices.DeleteFunc(slices.Clone(c.config.LoginTypes), func(t int32) bool {
		_, found := keys.newest(t)
		return !found
	})
	own := c.keytab.principal
	wanted := grantingService(own.Realm, own.Realm)
	request := messages.ASReq{KDCReqFields: newRequest(msgtype.KRB_AS_REQ, wanted, usable)}
	request.ReqBody.CName = own.name()
	encoded, err := c.ask(ctx, own.Realm, &request)
	if refusal, ok := refusedWith(err, errorcode.KDC_ERR_PREAUTH_REQUIRED); ok && len(usable) > 0 {
		k, _ := keys.newest(preauthenticationType(refusal.data, usable))
		request.PAData, err = encryptedTimestamp(k)
		if err != nil {
			return nil, err
		}
		encoded, err = c.ask(ctx, own.Realm, &request)
	}
	if err != nil {
		return nil, err
	}
	var reply messages.ASRep
	if reply.Unmarshal(encoded) != nil {
		return nil, fmt.Errorf("%w: want an AS-REP", errMalformed)
	}
	k, err := keys.keyFor(reply.EncPart)
	if err != nil {
		return nil, err
	}
	granting, err := openReply(reply.KDCRepFields, request.KDCReqFields, k, keyusage.AS_REP_ENCPART)
	if err != nil {
		return nil, err
	}
	if !granting.service.equal(wanted) { // the request has no checksum, so it may have been altered
		return nil, fmt.Errorf("the KDC's ticket is for %s, not for %s", granting.service, wanted)
	}
	return granting, nil
}

// preauthenticationType returns the first usable type that the KDC's hints name, or else the first
// usable one.
func preauthenticationType(encodedHints []byte, usable []int32) int32 {
	var hints types.PADataSequence
	_ = hints.Unmarshal(encodedHints) // they are optional
	for _, hint := range hints {
		entries, _ := hint.GetETypeInfo2() // fails for other kinds of hints
		for _, entry := range entries {
			if slices.Contains(usable, entry.EType) {
				return entry.EType
			}
		}
	}
	return usable[0]
}

func encryptedTimestamp(k key) (types.PADataSequence, error) {
	timestamp, err := types.GetPAEncTSEncAsnMarshalled()
	if err != nil {
		return nil, err
	}
	encrypted, err := encrypt(timestamp, k, keyusage.AS_REQ_PA_ENC_TIMESTAMP)
	if err != nil {
		return nil, err
	}
	encoded, err := encrypted.Marshal()
	return types.PADataSequence{{PADataType: patype.PA_ENC_TIMESTAMP, PADataValue: encoded}}, err
}

// serviceTicket gets a ticket for the service on a host. It goes from the client's realm to the
// host's, and follows the referrals of the KDCs on the way.
func (c *Client) serviceTicket(ctx context.Context, granting *ticket, host string) (*ticket, error) {
	realm := granting.client.Realm
	service := Principal{[]string{c.service, host}, cmp.Or(c.config.RealmOf(host), realm)}
	for range maxRealms {
		wanted := service
		if realm != service.Realm {
			wanted = grantingService(service.Realm, realm)
		}
		t, err := c.exchangeTicket(ctx, granting, wanted, true)
		if _, noReferrals := refusedWith(err, errorcode.KDC_ERR_BADOPTION); noReferrals { // as in Apache Directory
			t, err = c.exchangeTicket(ctx, granting, wanted, false)
		}
		if err != nil {
			return nil, fmt.Errorf("%s: %w", wanted, err)
		}
		got := t.service.Components
		if len(got) != 2 || got[0] != grantingName {
			return t, nil
		}
		if realm == service.Realm { // a referral: the service is in another realm than krb5.conf says
			service.Realm = got[1]
		}
		granting, realm = t, got[1]
	}
	return nil, fmt.Errorf("%s: the KDCs refer to more than %d realms", service, maxRealms)
}

// exchangeTicket makes one TGS request.
func (c *Client) exchangeTicket(ctx context.Context, granting *ticket, service Principal, referrals bool) (*ticket, error) {
	request := messages.TGSReq{KDCReqFields: newRequest(msgtype.KRB_TGS_REQ, service, c.config.SessionTypes)}
	if referrals {
		types.SetFlag(&request.ReqBody.KDCOptions, flags.Canonicalize)
	}
	body, err := request.ReqBody.Marshal()
	if err != nil {
		return nil, err
	}
	cipher, err := cipherOf(granting.key)
	if err != nil {
		return nil, err
	}
	checksum, err := cipher.GetChecksumHash(granting.key.KeyValue, body, keyusage.TGS_REQ_PA_TGS_REQ_AP_REQ_AUTHENTICATOR_CHKSUM)
	if err != nil {
		return nil, err
	}
	authenticator := types.Authenticator{Cksum: types.Checksum{CksumType: cipher.GetHashID(), Checksum: checksum}}
	proof, err := granting.present(authenticator, keyusage.TGS_REQ_PA_TGS_REQ_AP_REQ_AUTHENTICATOR, time.Now())
	if err != nil {
		return nil, err
	}
	request.PAData = types.PADataSequence{{PADataType: patype.PA_TGS_REQ, PADataValue: proof}}
	encoded, err := c.ask(ctx, service.Realm, &request)
	if err != nil {
		return nil, err
	}
	var reply messages.TGSRep
	if reply.Unmarshal(encoded) != nil {
		return nil, fmt.Errorf("%w: want a TGS-REP", errMalformed)
	}
	return openReply(reply.KDCRepFields, request.KDCReqFields, granting.key, keyusage.TGS_REP_ENCPART_SESSION_KEY)
}

package kerberostest

import (
	"encoding/binary"
	"io"
	"net"
	"sync"
	"time"

	"github.com/jcmturner/gofork/encoding/asn1"
	"github.com/jcmturner/gokrb5/v8/asn1tools"
	"github.com/jcmturner/gokrb5/v8/crypto"
	"github.com/jcmturner/gokrb5/v8/iana"
	"github.com/jcmturner/gokrb5/v8/iana/asnAppTag"
	"github.com/jcmturner/gokrb5/v8/iana/errorcode"
	"github.com/jcmturner/gokrb5/v8/iana/flags"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/iana/msgtype"
	"github.com/jcmturner/gokrb5/v8/messages"
	"github.com/jcmturner/gokrb5/v8/types"
)

// NewTicket returns the content of a ticket that is valid for an hour from now.
func NewTicket(client string, encryptionType int32, now time.Time) messages.EncTicketPart {
	now = now.UTC()
	return messages.EncTicketPart{
		Flags: types.NewKrbFlags(), Key: RandomKey(encryptionType), CName: nameOf(client), CRealm: Name,
		AuthTime: now, EndTime: now.Add(time.Hour),
	}
}

// Seal encrypts the content of a ticket for the service that has the key.
func (k Key) Seal(content messages.EncTicketPart) (messages.Ticket, error) {
	plaintext, err := asn1.Marshal(content)
	if err != nil {
		return messages.Ticket{}, err
	}
	encrypted, err := crypto.GetEncryptedData(asn1tools.AddASNAppTag(plaintext, asnAppTag.EncTicketPart), k.EncryptionKey, keyusage.KDC_REP_TICKET, k.Version)
	return messages.Ticket{TktVNO: iana.PVNO, Realm: Name, SName: nameOf(k.Principal), EncPart: encrypted}, err
}

// StartKDC serves the realm over TCP until stop is called or the test ends. The KDC requires
// pre-authentication and, like Apache Directory, refuses requests that allow referrals.
func (r *Realm) StartKDC() (address string, stop func()) {
	r.t.Helper()
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	r.check(err)
	var serving sync.WaitGroup
	serving.Go(func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			serving.Go(func() { r.serve(conn) })
		}
	})
	stop = func() {
		listener.Close()
		serving.Wait()
	}
	r.t.Cleanup(stop)
	return listener.Addr().String(), stop
}

// Requests returns how many requests the KDC has received.
func (r *Realm) Requests() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.requests
}

func (r *Realm) serve(conn net.Conn) {
	defer conn.Close()
	var length uint32
	if binary.Read(conn, binary.BigEndian, &length) != nil {
		return
	}
	request, _ := io.ReadAll(io.LimitReader(conn, int64(length))) // a partial request is refused
	reply, err := r.respond(request)
	if refusal, ok := err.(messages.KRBError); ok {
		reply, _ = refusal.Marshal()
	}
	_, _ = conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(reply))), reply...)) // the client reports a failure
}

func refuse(code int32) error { return messages.NewKRBError(nameOf("krbtgt/"+Name), Name, code, "") }

func (r *Realm) respond(request []byte) ([]byte, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.requests++
	if as := new(messages.ASReq); as.Unmarshal(request) == nil {
		return r.logInLocked(as)
	}
	if tgs := new(messages.TGSReq); tgs.Unmarshal(request) == nil && len(tgs.PAData) == 1 {
		return r.grantLocked(tgs)
	}
	return nil, refuse(errorcode.KRB_ERR_GENERIC)
}

func (r *Realm) logInLocked(request *messages.ASReq) ([]byte, error) {
	client, known := r.keys[request.ReqBody.CName.PrincipalNameString()]
	if !known {
		return nil, refuse(errorcode.KDC_ERR_C_PRINCIPAL_UNKNOWN)
	}
	var timestamp types.EncryptedData
	if len(request.PAData) == 0 || timestamp.Unmarshal(request.PAData[0].PADataValue) != nil {
		return nil, refuse(errorcode.KDC_ERR_PREAUTH_REQUIRED)
	}
	if _, err := crypto.DecryptEncPart(timestamp, client.EncryptionKey, keyusage.AS_REQ_PA_ENC_TIMESTAMP); err != nil {
		return nil, refuse(errorcode.KDC_ERR_PREAUTH_FAILED)
	}
	fields, err := r.issueLocked(client.Principal, request.ReqBody, client.EncryptionKey, keyusage.AS_REP_ENCPART)
	if err != nil {
		return nil, err
	}
	fields.MsgType = msgtype.KRB_AS_REP
	return (&messages.ASRep{KDCRepFields: fields}).Marshal()
}

func (r *Realm) grantLocked(request *messages.TGSReq) ([]byte, error) {
	if request.ReqBody.KDCOptions.At(flags.Canonicalize) != 0 {
		return nil, refuse(errorcode.KDC_ERR_BADOPTION)
	}
	var proof messages.APReq
	if proof.Unmarshal(request.PAData[0].PADataValue) != nil || proof.Ticket.Decrypt(r.keys["krbtgt/"+Name].EncryptionKey) != nil ||
		proof.DecryptAuthenticator(proof.Ticket.DecryptedEncPart.Key) != nil {
		return nil, refuse(errorcode.KRB_AP_ERR_BAD_INTEGRITY)
	}
	granting := proof.Ticket.DecryptedEncPart
	fields, err := r.issueLocked(granting.CName.PrincipalNameString(), request.ReqBody, granting.Key, keyusage.TGS_REP_ENCPART_SESSION_KEY)
	if err != nil {
		return nil, err
	}
	fields.MsgType = msgtype.KRB_TGS_REP
	return (&messages.TGSRep{KDCRepFields: fields}).Marshal()
}

func (r *Realm) issueLocked(client string, request messages.KDCReqBody, replyKey types.EncryptionKey, usage uint32) (reply messages.KDCRepFields, err error) {
	service, known := r.keys[request.SName.PrincipalNameString()]
	if !known {
		return reply, refuse(errorcode.KDC_ERR_S_PRINCIPAL_UNKNOWN)
	}
	content := NewTicket(client, request.EType[0], time.Now())
	reply = messages.KDCRepFields{PVNO: iana.PVNO, CName: content.CName, CRealm: Name}
	reply.Ticket, err = service.Seal(content)
	if err != nil {
		return reply, err
	}
	plaintext, err := (&messages.EncKDCRepPart{
		Key: content.Key, Nonce: request.Nonce, Flags: content.Flags, AuthTime: content.AuthTime, EndTime: content.EndTime,
		SName: request.SName, SRealm: Name,
	}).Marshal()
	if err != nil {
		return reply, err
	}
	reply.EncPart, err = crypto.GetEncryptedData(plaintext, replyKey, usage, 0)
	return reply, err
}

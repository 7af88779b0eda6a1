package access

// A cluster reveals nothing by which to compare a password, so the only test is a login.

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/scram"
)

// LoginClientID is the client ID of the test logins.
const LoginClientID = "sluice-password-check"

// maxLoginResponseBytes is far above a SCRAM message.
const maxLoginResponseBytes = 1 << 20

// ErrNoSCRAM means that the client's listener offers none of a user's mechanisms.
var ErrNoSCRAM = errors.New("the listener has no login by that mechanism")

// Logins tests passwords on the listener that a client uses. It is safe for concurrent use.
type Logins struct {
	dial    func(ctx context.Context, network, address string) (net.Conn, error)
	address string
	offered []string // the listener's mechanisms
}

// NewLogins finds out what the listener offers. A broker reports a login by any other mechanism as a
// client's mistake, and the client library does not expose that list.
func NewLogins(ctx context.Context, cl *kgo.Client) (*Logins, error) {
	own, _ := cl.OptValue(kgo.SASL).([]sasl.Mechanism)
	if len(own) == 0 {
		return &Logins{}, nil
	}
	brokers, err := kadm.NewClient(cl).ListBrokers(ctx)
	l := &Logins{}
	l.dial, _ = cl.OptValue(kgo.Dialer).(func(context.Context, string, string) (net.Conn, error)) // it includes TLS
	for _, b := range brokers {
		l.address = net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port)))
		err = l.connect(ctx, func(conn net.Conn) error {
			handshake, err := exchange(conn, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: own[0].Name()})
			if err == nil {
				l.offered = handshake.(*kmsg.SASLHandshakeResponse).SupportedMechanisms
			}
			return err
		})
		if err == nil {
			break
		}
	}
	return l, err
}

// HavePassword reports whether each of a user's credentials that the listener can test has the password.
func (l *Logins) HavePassword(ctx context.Context, credentials []Credential, password string) (bool, error) {
	var proven []byte // the salt of a credential that has the password
	result := ErrNoSCRAM
	for _, c := range credentials {
		if !slices.Contains(l.offered, c.Mechanism.String()) {
			continue
		}
		result = l.connect(ctx, func(conn net.Conn) (err error) {
			proven, err = logIn(ctx, conn, c, password, proven)
			return err
		})
		if errors.Is(result, kerr.SaslAuthenticationFailed) {
			return false, nil
		}
		if result != nil {
			break
		}
	}
	return result == nil, result
}

func (l *Logins) connect(ctx context.Context, use func(net.Conn) error) error {
	conn, err := l.dial(ctx, "tcp", l.address)
	if err != nil {
		return err
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })()
	return use(conn)
}

// logIn returns the salt of a credential that has the password. Hashing is nearly all of the cost, so it
// stops at the proven salt: only one call of SetPassword gives two credentials the same.
func logIn(ctx context.Context, conn net.Conn, c Credential, password string, proven []byte) (salt []byte, _ error) {
	account := scram.Auth{User: c.User, Pass: password}
	mechanism := account.AsSha256Mechanism()
	if c.Mechanism == kadm.ScramSha512 {
		mechanism = account.AsSha512Mechanism()
	}
	handshake, err := exchange(conn, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: mechanism.Name()})
	if err != nil {
		return nil, err
	}
	if err := kerr.ErrorForCode(handshake.(*kmsg.SASLHandshakeResponse).ErrorCode); err != nil {
		return nil, err
	}
	session, message, err := mechanism.Authenticate(ctx, "")
	for done := false; err == nil && !done; {
		var challenge []byte
		challenge, err = authenticate(conn, message)
		if err != nil {
			return nil, err
		}
		if _, rest, found := bytes.Cut(challenge, []byte(",s=")); found {
			salt, _, _ = bytes.Cut(rest, []byte(","))
		}
		if len(proven) > 0 && bytes.Equal(salt, proven) {
			break
		}
		done, message, err = session.Challenge(challenge)
	}
	return salt, err
}

func authenticate(conn net.Conn, message []byte) (challenge []byte, _ error) {
	untyped, err := exchange(conn, &kmsg.SASLAuthenticateRequest{SASLAuthBytes: message})
	if err != nil {
		return nil, err
	}
	response := untyped.(*kmsg.SASLAuthenticateResponse)
	return response.SASLAuthBytes, kerr.ErrorForCode(response.ErrorCode)
}

// exchange takes a request whose version has no tagged fields.
func exchange(conn net.Conn, request kmsg.Request) (kmsg.Response, error) {
	if _, err := conn.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID(LoginClientID)).AppendRequest(nil, request, 0)); err != nil {
		return nil, err
	}
	var header [8]byte // the size and the correlation ID
	if _, err := io.ReadFull(conn, header[:]); err != nil {
		return nil, err
	}
	size := binary.BigEndian.Uint32(header[:])
	if size < 4 || size > maxLoginResponseBytes {
		return nil, fmt.Errorf("the response to a login has %d bytes", size)
	}
	body := make([]byte, size-4)
	if _, err := io.ReadFull(conn, body); err != nil {
		return nil, err
	}
	response := request.ResponseKind()
	return response, response.ReadFrom(body)
}

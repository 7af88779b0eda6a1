package kerberos

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/jcmturner/gokrb5/v8/iana/errorcode"
	"github.com/jcmturner/gokrb5/v8/messages"
)

const (
	kdcTimeout       = 3 * time.Second // for one request to one KDC
	maxKDCReplyBytes = 1 << 20
)

// resolver is the part of net.Resolver that a Client uses.
type resolver interface {
	LookupSRV(ctx context.Context, service, protocol, name string) (string, []*net.SRV, error)
	LookupCNAME(ctx context.Context, host string) (string, error)
	LookupAddr(ctx context.Context, address string) ([]string, error)
}

// A kdcError is a KDC's refusal.
type kdcError struct {
	code int32
	data []byte
}

func (e *kdcError) Error() string { return "the KDC responded " + errorcode.Lookup(e.code) }

func refusedWith(err error, code int32) (*kdcError, bool) {
	refusal, ok := errors.AsType[*kdcError](err)
	return refusal, ok && refusal.code == code
}

// ask sends a request to the KDCs of a realm in turn, until one responds. It uses TCP, which every
// KDC must serve (RFC 4120, section 7.2.2).
func (c *Client) ask(ctx context.Context, realm string, request interface{ Marshal() ([]byte, error) }) ([]byte, error) {
	message, err := request.Marshal()
	if err != nil {
		return nil, err
	}
	addresses, err := c.locateKDCs(ctx, realm)
	if err != nil {
		return nil, err
	}
	var failures []string
	for _, address := range addresses {
		reply, err := roundTrip(ctx, address, message)
		if _, refused := errors.AsType[*kdcError](err); err == nil || refused {
			return reply, err
		}
		failures = append(failures, err.Error())
	}
	// The causes are not wrapped: callers would take them for failures to reach the broker.
	return nil, fmt.Errorf("no KDC of %s responded: %s", realm, strings.Join(failures, "; "))
}

func (c *Client) locateKDCs(ctx context.Context, realm string) ([]string, error) {
	addresses := c.config.KDCs(realm)
	if len(addresses) == 0 && c.config.LookUpKDCs {
		_, records, _ := c.resolver.LookupSRV(ctx, "kerberos", "tcp", realm+".") // no records is the error below
		for _, r := range records {
			addresses = append(addresses, net.JoinHostPort(r.Target, strconv.Itoa(int(r.Port))))
		}
	}
	if len(addresses) == 0 {
		return nil, fmt.Errorf("no KDC is known for %.256q: list one under [realms] in krb5.conf", realm)
	}
	return addresses, nil
}

func roundTrip(ctx context.Context, address string, message []byte) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, kdcTimeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	deadline, _ := ctx.Deadline()
	if err := conn.SetDeadline(deadline); err != nil {
		return nil, err
	}
	if _, err := conn.Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(message))), message...)); err != nil {
		return nil, err
	}
	var length uint32
	if err := binary.Read(conn, binary.BigEndian, &length); err != nil {
		return nil, fmt.Errorf("%s: %w", address, err)
	}
	if length > maxKDCReplyBytes {
		return nil, fmt.Errorf("%s is not a KDC: it announced %d bytes", address, length)
	}
	reply := make([]byte, length)
	if _, err := io.ReadFull(conn, reply); err != nil {
		return nil, fmt.Errorf("%s: %w", address, err)
	}
	var refusal messages.KRBError
	switch isRefusal := refusal.Unmarshal(reply) == nil; {
	case !isRefusal:
		return reply, nil
	case refusal.ErrorCode == errorcode.KDC_ERR_SVC_UNAVAILABLE:
		return nil, fmt.Errorf("%s is out of service", address)
	}
	return nil, &kdcError{refusal.ErrorCode, refusal.EData}
}

// canonicalHost returns the name that DNS has for an address or a short name, or "". Like Java, it
// accepts only a canonical name that extends the given one.
func (c *Client) canonicalHost(ctx context.Context, host string) string {
	var name string
	if isAddress := net.ParseIP(host) != nil; isAddress && c.config.LookUpAddresses {
		if names, _ := c.resolver.LookupAddr(ctx, host); len(names) > 0 {
			name = names[0]
		}
	} else if !isAddress && c.config.LookUpHosts {
		if canonical, _ := c.resolver.LookupCNAME(ctx, host); strings.HasPrefix(strings.ToLower(canonical), host+".") {
			name = canonical
		}
	}
	return normalHost(name)
}

func normalHost(name string) string { return strings.ToLower(strings.TrimSuffix(name, ".")) }

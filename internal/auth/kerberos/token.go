package kerberos

// The GSS-API tokens of RFC 4121, and the SASL payload of RFC 4752 within them.

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"github.com/jcmturner/gokrb5/v8/gssapi"
	"github.com/jcmturner/gokrb5/v8/iana/chksumtype"
	"github.com/jcmturner/gokrb5/v8/iana/keyusage"
	"github.com/jcmturner/gokrb5/v8/types"
	"golang.org/x/crypto/cryptobyte"
	"golang.org/x/crypto/cryptobyte/asn1"
)

const (
	contextTokenTag = asn1.Tag(0x60)
	kerberosOID     = "\x06\x09\x2a\x86\x48\x86\xf7\x12\x01\x02\x02" // 1.2.840.113554.1.2.2

	// What precedes the Kerberos message in a context token:
	requestPrefix = kerberosOID + "\x01\x00"
	replyPrefix   = kerberosOID + "\x02\x00"
)

func contextToken(prefix string, message []byte) ([]byte, error) {
	var b cryptobyte.Builder
	b.AddASN1(contextTokenTag, func(b *cryptobyte.Builder) {
		b.AddBytes([]byte(prefix))
		b.AddBytes(message)
	})
	return b.Bytes()
}

func parseContextToken(prefix string, token cryptobyte.String) (message []byte, ok bool) {
	var content cryptobyte.String
	if !token.ReadASN1(&content, contextTokenTag) {
		return nil, false
	}
	return bytes.CutPrefix(content, []byte(prefix))
}

// The checksum field of an authenticator holds the length and hash of the channel bindings, which
// SASL leaves empty, and then the flags of the context.
const (
	bindingBytes = 16
	flagsOffset  = 4 + bindingBytes
)

func flagsChecksum(flags uint32) types.Checksum {
	b := binary.LittleEndian.AppendUint32(nil, bindingBytes)
	b = append(b, make([]byte, bindingBytes)...)
	return types.Checksum{CksumType: chksumtype.GSSAPI, Checksum: binary.LittleEndian.AppendUint32(b, flags)}
}

func contextFlags(c types.Checksum) (uint32, error) {
	if c.CksumType != chksumtype.GSSAPI || len(c.Checksum) < flagsOffset+4 {
		return 0, fmt.Errorf("%w: the authenticator has no GSS-API flags", errMalformed)
	}
	return binary.LittleEndian.Uint32(c.Checksum[flagsOffset:]), nil
}

// A side is the sender of a wrap token.
type side struct {
	flags byte
	usage uint32
}

var (
	initiatorSide = side{0, keyusage.GSSAPI_INITIATOR_SEAL}
	acceptorSide  = side{1, keyusage.GSSAPI_ACCEPTOR_SEAL}
)

// The payload of a wrap token is a bit mask of security layers and a buffer size in three bytes.
const (
	noSecurityLayer   = 1
	layerPayloadBytes = 4
)

// signLayer returns the wrap token in which a side offers or selects no security layer.
func (s side) signLayer(k key, sequence uint32) ([]byte, error) {
	cipher, err := cipherOf(k)
	if err != nil {
		return nil, err
	}
	token := gssapi.WrapToken{
		Flags: s.flags, EC: uint16(checksumBytes(cipher)), SndSeqNum: uint64(sequence), Payload: []byte{noSecurityLayer, 0, 0, 0},
	}
	if err := token.SetCheckSum(k, s.usage); err != nil {
		return nil, err
	}
	return token.Marshal()
}

// verifyLayer checks the wrap token of a side. Like Kafka, it ignores the authorization id that a
// client may append, because some clients put the name of the service there.
func (s side) verifyLayer(k key, b []byte) error {
	var token gssapi.WrapToken
	if token.Unmarshal(unrotate(b), s == acceptorSide) != nil {
		return fmt.Errorf("%w: want a wrap token", errMalformed)
	}
	if valid, _ := token.Verify(k, s.usage); !valid { // the error would show the right checksum
		return errors.New("the wrap token has a wrong checksum")
	}
	if len(token.Payload) < layerPayloadBytes || token.Payload[0]&noSecurityLayer == 0 {
		return errors.New("the peer requires a SASL security layer, which is not supported: use TLS")
	}
	return nil
}

// unrotate undoes the rotation of a wrap token's body, with which Windows puts the checksum first.
func unrotate(token []byte) []byte {
	const countOffset = 6
	if len(token) <= gssapi.HdrLen {
		return token
	}
	header, body := token[:gssapi.HdrLen], token[gssapi.HdrLen:]
	count := int(binary.BigEndian.Uint16(header[countOffset:])) % len(body)
	return slices.Concat(header, body[count:], body[:count])
}

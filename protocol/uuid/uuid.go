// Package uuid implements the 128-bit ids of topics, log directories, broker incarnations and
// voters. Kafka prints them as 22 characters of URL-safe base64, not in the RFC 4122 form.
//
// A UUID is a plain value, and the package has no state.
package uuid

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"io"
	"strings"
)

// UUID is one id, in the byte order of the wire (most significant byte first).
type UUID [16]byte

// Zero is the absent id. As a log directory it means MIGRATING.
var Zero UUID

// MetadataTopic is the topic id of __cluster_metadata. As a log directory it means UNASSIGNED.
var MetadataTopic = UUID{15: 1}

// reservedBelow is the number of low ids that have fixed meanings and are never generated.
const reservedBelow = 100

// encodedBytes is the length of the text form.
const encodedBytes = 22

// IsZero reports whether u is the absent id.
func (u UUID) IsZero() bool { return u == Zero }

// IsReserved reports whether u is in the range with fixed meanings.
func (u UUID) IsReserved() bool {
	return bytes.Equal(u[:15], Zero[:15]) && u[15] < reservedBelow
}

// String gives the 22 characters that Kafka's tools, files and logs show.
func (u UUID) String() string { return base64.RawURLEncoding.EncodeToString(u[:]) }

// Compare orders ids by their bytes, for output that must not depend on map order.
func (u UUID) Compare(v UUID) int { return bytes.Compare(u[:], v[:]) }

// MarshalText implements encoding.TextMarshaler with the form of String.
func (u UUID) MarshalText() ([]byte, error) { return []byte(u.String()), nil }

// UnmarshalText implements encoding.TextUnmarshaler with Parse.
func (u *UUID) UnmarshalText(text []byte) error {
	parsed, err := Parse(string(text))
	if err == nil {
		*u = parsed
	}
	return err
}

// Parse reads the text form; padding is accepted because Java's decoder accepts it.
func Parse(s string) (UUID, error) {
	var u UUID
	text := s
	if len(text) == encodedBytes+2 && text[encodedBytes:] == "==" {
		text = text[:encodedBytes]
	}
	if len(text) != encodedBytes {
		return Zero, fmt.Errorf("uuid %.32q: want %d characters of URL-safe base64, have %d", s, encodedBytes, len(s))
	}
	if _, err := base64.RawURLEncoding.Decode(u[:], []byte(text)); err != nil {
		return Zero, fmt.Errorf("uuid %.32q: %w", s, err)
	}
	return u, nil
}

// New generates a version 4 id from random, normally crypto/rand.Reader. It skips reserved ids and
// those whose text contains a '-': a leading one would look like a command-line option, and an id
// without any can be selected with a double click.
func New(random io.Reader) (UUID, error) {
	for {
		var u UUID
		if _, err := io.ReadFull(random, u[:]); err != nil {
			return Zero, fmt.Errorf("uuid: read random bytes: %w", err)
		}
		u[6] = u[6]&0x0f | 0x40
		u[8] = u[8]&0x3f | 0x80
		if u.IsReserved() || strings.Contains(u.String(), "-") {
			continue
		}
		return u, nil
	}
}

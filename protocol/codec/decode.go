// Package codec adds to kmsg what a server needs: strict, memory-bounded request decoding, safe
// response encoding, and access to the error codes of any response.
//
// Invariants: a request body reaches kmsg only after a pass that allocates nothing has checked
// its lengths and nulls and estimated its decoded size. The package has no schema of its own: it
// derives each wire layout from kmsg by reflection.
//
// Concurrency: all functions are safe for concurrent use on distinct messages. Layouts are
// computed on first use, cached for the life of the process and never modified.
package codec

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Limits on what decoding may allocate in addition to the frame. Nearly empty array elements or
// unknown tagged fields expand up to thirtyfold in memory; real requests about twofold.
const (
	smallBodyBytes   = 32 << 10 // smaller bodies are neither limited nor charged
	decodedBase      = 1 << 20
	decodedPerByte   = 8
	decodedMax       = 64 << 20
	decodedMinCharge = 64 << 10 // smaller estimates are not charged
)

// ErrMalformed is DecodeRequest's error for an invalid body. Its other errors name a limit.
var ErrMalformed = errors.New("truncated body, invalid length, or null in a non-nullable field")

var errMemory = errors.New("too many requests in memory (queued.max.request.bytes)")

// DecodeRequest decodes body into request, whose version must be set. Byte fields, including
// records, alias body. It rejects a body that exceeds MemoryLimit or has a null in a non-nullable
// field, which kmsg would read as empty. For a large body it passes the estimated size to charge,
// and fails if charge returns false.
//
// A handler builds a result for each element of a request, which may be a hundred times larger than
// the element. So DecodeRequest also rejects a body whose results could exceed maxResponseBytes.
func DecodeRequest(request kmsg.Request, body []byte, maxResponseBytes int64, charge func(n int) bool) error {
	w := walker{b: body, limit: MemoryLimit(len(body))}
	w.walk(layoutOf(request))
	if w.malformed {
		return ErrMalformed
	}
	if w.responseBytes > maxResponseBytes {
		return fmt.Errorf("so many elements that the response could exceed %d bytes; ask for less at once", maxResponseBytes)
	}
	if len(body) > smallBodyBytes {
		switch {
		case w.memory > w.limit:
			return fmt.Errorf("body of %d bytes would decode to more than %d bytes", len(body), w.limit)
		case w.memory > decodedMinCharge && !charge(w.memory):
			return errMemory
		}
	}
	if request.ReadFrom(body) != nil {
		return ErrMalformed // kmsg's only error text refers to responses
	}
	return nil
}

// MemoryLimit returns how many bytes a request body of the given size may occupy once decoded.
func MemoryLimit(bodyBytes int) int { return min(decodedBase+decodedPerByte*bodyBytes, decodedMax) }

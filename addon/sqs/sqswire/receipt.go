package sqswire

import (
	"encoding/base64"
	"encoding/binary"
	"hash/crc32"

	"sluice/broker/share/jobcall"
	"sluice/protocol/uuid"
)

// A receipt handle holds all that any broker needs to find its delivery, so it outlives the broker that
// issued it. It has a checksum but no signature: using one takes READ on the queue, which also allows
// a purge.

const receiptVersion = 1

// Receipt names one delivery of a message.
type Receipt struct {
	Topic     uuid.UUID
	Partition int32
	jobcall.Lease
}

// sealed is the layout of a handle, in big-endian order.
type sealed struct {
	Version uint8
	Receipt
	Checksum uint32 // of the queue's name and the fields above
}

var sealedBytes = binary.Size(sealed{})

// Encode returns the handle's text, which is valid only for the named queue.
func (h Receipt) Encode(queue string) string {
	b, _ := binary.Append(nil, binary.BigEndian, sealed{Version: receiptVersion, Receipt: h}) // the size is fixed
	binary.BigEndian.PutUint32(b[len(b)-crc32.Size:], checksum(queue, b))
	return base64.RawURLEncoding.EncodeToString(b)
}

// ParseReceipt is the inverse of Encode. It returns false for any other text.
func ParseReceipt(queue, text string) (Receipt, bool) {
	if len(text) != base64.RawURLEncoding.EncodedLen(sealedBytes) {
		return Receipt{}, false
	}
	b, err := base64.RawURLEncoding.Strict().DecodeString(text)
	var s sealed
	if err == nil {
		_, err = binary.Decode(b, binary.BigEndian, &s)
	}
	if err != nil || s.Version != receiptVersion || s.Checksum != checksum(queue, b) {
		return Receipt{}, false
	}
	return s.Receipt, s.Partition >= 0 && s.Offset >= 0 && s.Deliveries > 0 && s.ReceivedMs >= 0
}

func checksum(queue string, b []byte) uint32 {
	return crc32.Update(crc32.ChecksumIEEE([]byte(queue)), crc32.IEEETable, b[:len(b)-crc32.Size])
}

package schema

import (
	"bytes"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/internal/addon/records/recordjson"
	"sluice/internal/addon/registry/schema"
	"sluice/internal/addon/registry/schemas"
)

// A messageCheck notices Protobuf data that is read as another message than it was written as. Decoding
// skips unknown fields, so such data looks like an empty message.
type messageCheck struct {
	part  schemas.Part
	file  *schemas.Local
	empty []byte // the JSON of the file's message without any field
}

// messageChecks returns a check for each Protobuf file.
func messageChecks(files map[schemas.Part]*schemas.Local) (checks []messageCheck) {
	for _, part := range []schemas.Part{schemas.Key, schemas.Value} {
		file := files[part]
		if file == nil || file.Type() != schema.Protobuf {
			continue
		}
		if empty, err := file.Decode(nil); err == nil { // with a required field, decoding itself fails
			checks = append(checks, messageCheck{part, file, empty})
		}
	}
	return checks
}

// warning returns "" unless the file has decoded the part, and found only unknown fields in it.
func (m messageCheck) warning(stored *kgo.Record, decoded recordjson.Decoded) string {
	origin := decoded.Schema(m.part)
	byFile := origin != nil && origin.ID == 0 && origin.GUID == ""
	if !byFile || !bytes.Equal(*m.part.Of(decoded.Record), m.empty) || m.file.Validate(*m.part.Of(stored)) == nil {
		return ""
	}
	return fmt.Sprintf("%s-%d offset %d: the %s has only fields that %s lacks; check --%[4]s-message and --%[4]s-schema-file",
		stored.Topic, stored.Partition, stored.Offset, m.part, origin.Message)
}

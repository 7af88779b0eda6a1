package schemas

import "sluice/addon/registry/schema/protobuf"

// Messages returns the top-level messages of a Protobuf schema, or nil for another format.
func (e *Encoder) Messages() []string {
	if file, isProtobuf := unwrap(e.schema).(*protobuf.Schema); isProtobuf {
		return file.Messages()
	}
	return nil
}

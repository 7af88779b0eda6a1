// Package schema defines what the registry, the command line and the console need of a schema,
// whatever its format. The packages below it implement the formats, and package format selects
// one by type.
//
// A Schema is immutable and safe for concurrent use. Nothing here reads a file or the network: a
// Source carries every text that it refers to.
package schema

import "errors"

// Type is a schema format, spelled as in the registry's API.
type Type string

// The formats.
const (
	Avro     Type = "AVRO"
	Protobuf Type = "PROTOBUF"
	JSON     Type = "JSON"
)

// ErrTooComplex is wrapped by the error of a schema or a comparison that exceeds a limit.
var ErrTooComplex = errors.New("schema is too complex")

// MissingImport precedes the paths in the error of a schema that needs an import and has no reference for it.
// A client can recognize it in a registry's message.
const MissingImport = "no reference provides the import"

// MissingError is wrapped by the error of an Avro schema or a JSON Schema that needs another import.
type MissingError struct {
	// Name is what that import would have: the full name of a type, or the address in a $ref.
	Name string
	// In is the name of the JSON Schema import that has the $ref. It is empty for the schema itself.
	In     string
	Reason string
}

func (e *MissingError) Error() string { return e.Reason }

// Source is the text of a schema with everything that it refers to.
type Source struct {
	Type Type
	Text string
	// Imports are the direct and indirect references. Each name occurs once, and an import comes
	// after those that it refers to.
	Imports []Import
	// Stored marks text that a registry has already accepted. Parsing then omits the checks that
	// apply only to new schemas, such as those of Avro defaults. A .proto file then need not link,
	// but one that does not can only be compared.
	Stored bool
}

// Import is a referenced schema, under the name that the referring schema uses.
type Import struct{ Name, Text string }

// Schema is a parsed schema.
type Schema interface {
	Type() Type
	// Canonical returns the text that a registry stores for the schema.
	Canonical() string
	// Normalized returns the text that a registry stores when a client asks for normalization.
	Normalized() string
	// Reads returns the reasons why this schema cannot read data written with writer, which has the
	// same type. The error wraps ErrTooComplex if the comparison exceeds its budget of steps.
	Reads(writer Schema, rules Rules) ([]Difference, error)

	// RecordName returns the full name that the record name strategies use. For Protobuf it is that
	// of the message whose indexes begin the payload.
	RecordName(payload []byte) (string, error)
	// Validate checks a payload: the bytes that follow the schema id in a record.
	Validate(payload []byte) error
	// Decode returns a payload as JSON without white space.
	Decode(payload []byte) ([]byte, error)
	// Encode returns the payload for a JSON document. For Protobuf, message names the message type;
	// it is empty for the file's first.
	Encode(document []byte, message string) ([]byte, error)
}

// Rules are the options of a comparison.
type Rules struct {
	// Lenient lets a JSON Schema object gain and lose properties, and be closed, and an Avro decimal change its
	// scale (compatibilityPolicy LENIENT).
	Lenient bool
	// ReaderIsOld makes descriptions call the reader the old schema and the writer the new one, as
	// in a forward check. It does not change the verdict.
	ReaderIsOld bool
}

// Difference is one reason why two schemas are incompatible.
type Difference struct {
	// Kind is the registry's error type, such as READER_FIELD_MISSING_DEFAULT_VALUE.
	Kind string
	// Description is a sentence that names the field and says what changed.
	Description string
	// Info is the registry's additionalInfo, which only Avro has.
	Info string
}

// Serializer is implemented by a Schema that has a binary form, which a client requests with
// format=serialized.
type Serializer interface {
	// Serialized returns the binary form in base64.
	Serialized() string
}

// Inliner is implemented by a Schema that clients may send with its references written out.
type Inliner interface {
	// Inlined returns the canonical text with the definition of every imported type in it.
	Inlined() string
}

// Weigher is implemented by a Schema that can take much more memory than the size of its text suggests.
type Weigher interface {
	// Weight returns that further memory, in units of MemoryPerTextByte.
	Weight() int
}

// FieldChecker is implemented by a Schema that can apply the config validateFields.
type FieldChecker interface {
	// HasField reports whether the top-level record, object or messages have a field.
	HasField(name string) bool
	// CheckFields returns a fault that a registry otherwise lets pass.
	CheckFields() error
}

// Finder is implemented by a Schema that a registry may have stored with another text.
type Finder interface {
	// Finds reports whether stored, which has the same type and references, counts as this schema.
	// normalize is the request's.
	Finds(stored Schema, normalize bool) bool
}

// Weigh returns the memory that a parsed schema keeps, in units of MemoryPerTextByte. parsed may be nil.
func Weigh(source Source, parsed Schema) int {
	weight := len(source.Text)
	for _, imported := range source.Imports {
		weight += len(imported.Text)
	}
	if heavy, ok := parsed.(Weigher); ok {
		weight += heavy.Weight()
	}
	return weight
}

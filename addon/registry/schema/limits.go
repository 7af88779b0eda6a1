package schema

import "fmt"

// The limits of a schema. An error for one of them wraps ErrTooComplex.
const (
	// MaxTextBytes bounds the text of a new schema. Its canonical text may be longer.
	MaxTextBytes = 1 << 20
	// MaxSourceBytes bounds a text together with all its imports.
	MaxSourceBytes = 8 << 20
	// MaxImports bounds the direct and indirect references of a schema.
	MaxImports = 1000
	// MaxNesting bounds the brackets that are open at once in a schema text.
	MaxNesting = 200
	// MaxNameBytes bounds an Avro name or namespace, and a full name in Protobuf.
	// A short name in the text stands for the
	// full one, so without this limit a small schema could expand to gigabytes.
	MaxNameBytes = 512
	// MaxDeclarations bounds the types, fields, values, options and ranges of a Protobuf schema and its
	// imports. MaxExtensionRanges bounds those ranges, and MaxMessageFields the declarations in one
	// message. The compiler's work is quadratic in the last two.
	MaxDeclarations    = 50_000
	MaxExtensionRanges = 200
	MaxMessageFields   = 10_000
	// MaxSubschemas bounds the subschemas of a JSON Schema and its imports.
	MaxSubschemas = 100_000
	// MaxPatternInstructions bounds the compiled size of all regular expressions of a JSON Schema.
	MaxPatternInstructions = 200_000
)

// The limits of a comparison. An error for the first two wraps ErrTooComplex.
const (
	// MaxComparisonSteps bounds the types, fields and symbols that one comparison looks at.
	MaxComparisonSteps = 2_000_000
	// MaxComparisonDepth bounds how many types deep a comparison goes, references included.
	MaxComparisonDepth = 2000
	// MaxDifferences bounds the reasons that a comparison returns; it omits the others.
	MaxDifferences = 100
)

// The limits of a payload. An error for one of them wraps ErrTooComplex.
const (
	// MaxPayloadNesting bounds how deep records, messages, arrays and maps nest.
	MaxPayloadNesting = 100
	// MaxDocumentBytes bounds the JSON that a payload decodes to, and the payload that JSON encodes to.
	MaxDocumentBytes = 64 << 20
	// MaxDocumentValues bounds the values of a document that is held in memory as a tree: any JSON
	// input, and a Protobuf message that is being decoded.
	MaxDocumentValues = 1_000_000

	// A payload may take BaseSteps, and StepsPerByte for each of its bytes, up to MaxSteps. A step is
	// one value checked against one type. The budget follows the size because a few bytes can stand
	// for any amount of work: an Avro array of 2^60 nulls takes ten.
	BaseSteps    = 10_000
	StepsPerByte = 64
	MaxSteps     = 16_000_000
	// PatternWorkPerStep is how much of a regular expression's worst case, its instructions times
	// the bytes of the string, counts as one step.
	PatternWorkPerStep = 32
)

// Errors for the limits of a payload.
var (
	ErrPayloadSteps   error = limitError("the payload needs more work than its size allows")
	ErrPayloadNesting       = Exceeded("the payload is nested deeper than %d levels", MaxPayloadNesting)
	ErrDocumentBytes        = Exceeded("the result is larger than %d bytes", MaxDocumentBytes)
)

// Exceeded returns an error with the given text that wraps ErrTooComplex.
func Exceeded(format string, args ...any) error { return limitError(fmt.Sprintf(format, args...)) }

type limitError string

func (e limitError) Error() string { return string(e) }
func (e limitError) Unwrap() error { return ErrTooComplex }

// Budget is the number of steps that the work on one payload may still take.
type Budget int64

// PayloadBudget returns the budget for a payload or document of size bytes.
func PayloadBudget(size int) Budget {
	return Budget(min(BaseSteps+StepsPerByte*int64(size), MaxSteps))
}

// Spend takes steps from the budget, and reports whether the budget covered them. Once it has not,
// it never does again.
func (b *Budget) Spend(steps int) bool {
	*b -= Budget(steps)
	return *b >= 0
}

// Check returns an error if the source exceeds a limit on sizes or imports.
func (s Source) Check() error {
	if len(s.Imports) > MaxImports {
		return Exceeded("the schema has %d direct and indirect references; the limit is %d", len(s.Imports), MaxImports)
	}
	if len(s.Text) > MaxTextBytes && !s.Stored {
		return Exceeded("the schema has %d bytes; the limit is %d", len(s.Text), MaxTextBytes)
	}
	total := len(s.Text)
	for _, imported := range s.Imports {
		total += len(imported.Text)
	}
	if total > MaxSourceBytes {
		return Exceeded("the schema and its references have %d bytes; the limit is %d", total, MaxSourceBytes)
	}
	return nil
}

package avro

// Input is a sequence of documents from one writer, such as the records of a file. The earlier
// documents decide what a string for a decimal means in the later ones. An Input is not safe for
// concurrent use.
type Input struct {
	// Warn, unless it is nil, receives the first doubt of each kind.
	Warn func(string)

	seen observations // of the documents that were encoded without an error
}

// observations are what the decimals of an input have shown. No field is ever cleared or replaced.
type observations struct {
	isAvroJSON bool               // set by a string that can only be bytes
	hasNumbers bool               // set by a string that is read as a number
	doubts     [doubtKinds]string // the first warning of each kind, or ""
}

type doubtKind int

const (
	textAsBytes      doubtKind = iota // bytes that may be meant as text, such as "<NA>"
	fractionAsBytes                   // "1.5" in Avro's JSON encoding
	fractionAsNumber                  // "12.50" in Avro's JSON encoding
	doubtKinds
)

// advance takes the observations after one more document, and reports the new doubts.
func (i *Input) advance(seen observations) {
	for kind, warning := range seen.doubts {
		if warning != i.seen.doubts[kind] && i.Warn != nil {
			i.Warn(warning)
		}
	}
	i.seen = seen
}

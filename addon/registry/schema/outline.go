package schema

// Outliner is implemented by a Schema that can describe the documents that its Encode accepts.
type Outliner interface {
	// Outline takes a message as Encode does.
	Outline(message string) (Outline, error)
}

// Outline describes a JSON value in the same terms for every format. It may leave out constraints, so
// only Encode can tell whether a document is valid. Its parts are functions because types can be
// recursive.
type Outline struct {
	Kind OutlineKind
	// Literals, if there are any, are the only allowed values, as JSON.
	Literals []string
	// Min and Max bound a number, or the length of a string or an array, inclusively. Nil is no bound.
	Min, Max *float64
	// Step divides a number, unless it is 0.
	Step float64

	// A string may be a time in a Go Layout, have a Format of JSON Schema or "base64", or match a Pattern.
	Layout, Format, Pattern string
	// Latin1 means that a string stands for bytes, one for each character.
	Latin1 bool

	Fields []Field
	// Key describes a map's keys, and Element its values, or the elements of an array by their index.
	Key     *Outline
	Element func(index int) Outline
	Choices []func() Outline
}

// OutlineKind is the type of an Outline.
type OutlineKind uint8

// The kinds. A value of KindChoice fits one of the Choices.
const (
	KindNull OutlineKind = iota
	KindBoolean
	KindInteger
	KindNumber
	KindString
	KindObject
	KindMap
	KindArray
	KindChoice
)

// Field is a member of an object.
type Field struct {
	Name     string
	Optional bool
	// Group, unless it is empty, names fields of which an object has at most one.
	Group   string
	Outline func() Outline
}

package readable

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"fmt"
	"strings"
)

// Summary is the part of a key or a value that tells its record from the others.
type Summary struct {
	Label string // the kind of record, such as "update orders"
	Text  []byte
}

// Summarize unwraps the envelope of Kafka Connect's JsonConverter and the change events of Debezium,
// all of which begin alike. It returns anything else as it is.
func Summarize(b []byte) Summary {
	fields := membersOf(b)
	if len(fields) == 2 && fields.get("schema") != nil && fields.get("payload") != nil {
		b = fields.get("payload")
		fields = membersOf(b)
	}
	operation, source := operationName(textOf(fields.get("op"))), membersOf(fields.get("source"))
	if operation == "" || source == nil {
		return Summary{Text: b}
	}
	s := Summary{Label: strings.TrimSpace(operation + " " + cmp.Or(textOf(source.get("table")), textOf(source.get("collection"))))}
	before, after := fields.get("before"), fields.get("after")
	switch changed := changes(membersOf(before), membersOf(after)); {
	case len(changed) > 0:
		s.Text = changed
	case !isNull(after):
		s.Text = after
	case !isNull(before):
		s.Text = before
	default:
		s.Text = b
	}
	return s
}

func operationName(op string) string {
	return map[string]string{"c": "insert", "u": "update", "d": "delete", "r": "snapshot", "t": "truncate"}[op]
}

// changes lists the columns that differ between two states of a row.
func changes(before, after members) (list []byte) {
	old := map[string]jsontext.Value{}
	for _, m := range before {
		old[m.name] = m.value
	}
	for _, m := range after {
		if was := old[m.name]; was != nil && !bytes.Equal(was, m.value) {
			list = fmt.Appendf(list, "%s: %s → %s, ", m.name, was, m.value)
		}
	}
	return bytes.TrimSuffix(list, []byte(", "))
}

// maxMembers limits the objects that are summarized.
const maxMembers = 2000

// members are those of an object, in order.
type members []member

type member struct {
	name  string
	value jsontext.Value
}

// membersOf returns nil unless b begins with a valid object of at most maxMembers.
func membersOf(b []byte) (all members) {
	tokens := jsontext.NewDecoder(bytes.NewBuffer(b), lenient()...)
	if start, err := tokens.ReadToken(); err != nil || start.Kind() != '{' {
		return nil
	}
	for tokens.PeekKind() != '}' {
		quoted, err := tokens.ReadValue()
		if err != nil || len(all) == maxMembers {
			return nil
		}
		name := textOf(quoted)
		value, err := tokens.ReadValue()
		if err != nil {
			return nil
		}
		end := int(tokens.InputOffset()) // value itself is valid only until the next read
		all = append(all, member{name, b[end-len(value) : end]})
	}
	return all
}

func (all members) get(name string) jsontext.Value {
	for _, m := range all {
		if m.name == name {
			return m.value
		}
	}
	return nil
}

func isNull(v jsontext.Value) bool { return v == nil || v.Kind() == 'n' }

// textOf returns "" unless v is a string.
func textOf(v jsontext.Value) string {
	if v.Kind() != '"' {
		return ""
	}
	text, _ := jsontext.AppendUnquote(nil, v) // fails only for invalid Unicode, which it replaces
	return string(text)
}

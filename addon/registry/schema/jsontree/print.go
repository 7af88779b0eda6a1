package jsontree

import (
	"slices"
	"strings"
)

// Style says how Append prints. The zero Style keeps the order of keys and the spelling of numbers.
type Style struct {
	SortKeys bool
	// Number, if not nil, respells a number.
	Number func(spelling string) string
}

// Append appends v to out without white space.
func (s Style) Append(out []byte, v *Value) []byte {
	switch {
	case v.Kind == String:
		return AppendString(out, v.Text)
	case v.Kind == Number && s.Number != nil:
		return append(out, s.Number(v.Text)...)
	case v.Kind == Array:
		out = append(out, '[')
		for i := range v.Items {
			if i > 0 {
				out = append(out, ',')
			}
			out = s.Append(out, &v.Items[i])
		}
		return append(out, ']')
	case v.Kind == Object:
		return append(s.AppendMembers(append(out, '{'), v.Items), '}')
	default:
		return append(out, v.Text...)
	}
}

// AppendMembers appends the members of an object, without its braces.
func (s Style) AppendMembers(out []byte, members []Value) []byte {
	if s.SortKeys {
		members = slices.Clone(members)
		slices.SortStableFunc(members, func(a, b Value) int { return strings.Compare(a.Key, b.Key) })
	}
	for i := range members {
		if i > 0 {
			out = append(out, ',')
		}
		out = append(AppendString(out, members[i].Key), ':')
		out = s.Append(out, &members[i])
	}
	return out
}

// AppendString appends valid UTF-8 as a JSON string. It escapes only what JSON requires, and in the
// way of Java's Jackson, because a schema's guid is a digest of this text.
func AppendString[T string | []byte](out []byte, text T) []byte {
	const hex = "0123456789ABCDEF"
	out = append(out, '"')
	for i := range len(text) {
		c := text[i]
		if c >= ' ' && c != '"' && c != '\\' {
			out = append(out, c)
		} else if short := strings.IndexByte("\"\\\b\t\n\f\r", c); short >= 0 {
			out = append(out, '\\', `"\btnfr`[short])
		} else {
			out = append(out, '\\', 'u', '0', '0', hex[c>>4], hex[c&0xf])
		}
	}
	return append(out, '"')
}

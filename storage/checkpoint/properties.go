package checkpoint

import (
	"errors"

	"sluice/internal/properties"
)

// Property is one key and its value.
type Property struct{ Key, Value string }

// AppendProperties appends a file in the text form of Java's Properties to dst, in UTF-8.
func AppendProperties(dst []byte, entries []Property) []byte {
	for _, p := range entries {
		dst = appendEscaped(dst, p.Key, true)
		dst = append(dst, '=')
		dst = appendEscaped(dst, p.Value, false)
		dst = append(dst, '\n')
	}
	return dst
}

func appendEscaped(dst []byte, s string, key bool) []byte {
	for i := range len(s) {
		switch c := s[i]; c {
		case ' ':
			if key || i == 0 {
				dst = append(dst, '\\')
			}
			dst = append(dst, ' ')
		case '\t':
			dst = append(dst, '\\', 't')
		case '\n':
			dst = append(dst, '\\', 'n')
		case '\r':
			dst = append(dst, '\\', 'r')
		case '\f':
			dst = append(dst, '\\', 'f')
		case '\\', '=', ':', '#', '!':
			dst = append(dst, '\\', c)
		default:
			dst = append(dst, c)
		}
	}
	return dst
}

// ParseProperties parses the text form of Java's Properties. name is the path that errors report.
func ParseProperties(name string, content []byte) (map[string]string, error) {
	values, err := properties.Parse(string(content))
	if syntax, ok := errors.AsType[*properties.SyntaxError](err); ok {
		return nil, &Corrupt{Path: name, Line: syntax.Line, Reason: syntax.Reason}
	}
	return values, err
}

package hocon

import (
	"regexp"
	"strings"
	"unicode/utf8"

	"sluice/internal/strictjson"
)

// The kinds of token. Any other is a mark, such as { or +=, whose kind is its text.
const (
	word    = "word"
	quoted  = "quoted"
	space   = "space"
	newline = "\n"
	end     = "end"
)

type token struct {
	kind, text string
	line       int
}

// String names the token in an error.
func (t token) String() string {
	switch t.kind {
	case newline:
		return "the end of the line"
	case end:
		return "the end of the file"
	}
	return `"` + t.text + `"`
}

const (
	spaces    = `\t\v\f\r\x1c-\x1f\pZ\x{FEFF}`
	forbidden = `$"{}\[\]:=,+#^?!@*&\\` + "`" // outside quotes
)

// lexemes are tried in this order.
var lexemes = []struct {
	kind    string // "" for a mark
	pattern *regexp.Regexp
}{
	{space, regexp.MustCompile(`^[` + spaces + `]+`)},
	{newline, regexp.MustCompile(`^((#|//).*\n?|\n)`)},
	{quoted, regexp.MustCompile(`^("""(?s:.*?)"{3,}|"([^"\\\n]|\\.)*")`)},
	{"", regexp.MustCompile(`^(\$\{\??|\+=|[{}\[\]:=,])`)},
	{word, regexp.MustCompile(`^[^\n` + spaces + forbidden + `]+`)},
}

// scan splits a text into tokens, the last of which is end.
func scan(text string) (tokens []token, err error) {
	line := 1
	if strings.Contains(text, "\r") && !strings.Contains(text, "\n") { // a comment would hide the rest
		return nil, errorAt(line, "the lines end with CR: save the file with LF or CRLF")
	}
	for text != "" {
		t := nextToken(text, line)
		source := t.text
		switch {
		case !utf8.ValidString(source):
			return nil, errorAt(line, "the line is not UTF-8: save the file as UTF-8")
		case source == "" && text[0] == '"', source == `""` && strings.HasPrefix(text, `"""`):
			return nil, errorAt(line, "a quotation mark is not closed")
		case source == "":
			return nil, errorAt(line, "put a text that has the character %c in quotes", text[0])
		case strings.HasPrefix(source, `"""`):
			t.text = source[len(`"""`) : len(source)-len(`"""`)]
		case t.kind == quoted:
			err = strictjson.Unmarshal([]byte(source), &t.text)
		}
		if err != nil {
			return nil, errorAt(line, "the quoted text is not valid: %v", err)
		}
		tokens = append(tokens, t)
		line += strings.Count(source, "\n")
		text = text[len(source):]
	}
	return append(tokens, token{kind: end, line: line}), nil
}

// nextToken returns the token at the start of a text as it is written, or an empty one.
func nextToken(text string, line int) token {
	for _, l := range lexemes {
		switch found := l.pattern.FindString(text); {
		case found == "":
		case l.kind == "":
			return token{found, found, line}
		case l.kind == word:
			found, _, _ = strings.Cut(found, "//")
			return token{word, found, line}
		default:
			return token{l.kind, found, line}
		}
	}
	return token{}
}

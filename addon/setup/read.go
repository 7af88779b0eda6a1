package setup

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"unicode/utf8"

	"go.yaml.in/yaml/v3"

	"sluice/internal/textfile"
)

// Read reads and checks a set-up file, with the schemas and records that it names. The error has one
// line for each problem, which begins with the file and the line.
func Read(path string) (*File, error) {
	text, err := textfile.ReadFile(path, maxFileBytes)
	if err != nil {
		return nil, fmt.Errorf("cannot read the set-up file: %w", err)
	}
	return parse(path, text)
}

// ReadFrom is Read for a stream. The files that it names are relative to the working directory.
func ReadFrom(r io.Reader, name string) (*File, error) {
	text, err := textfile.ReadAll(r, maxFileBytes)
	if err != nil {
		return nil, fmt.Errorf("cannot read the set-up file from %s: %w", name, err)
	}
	return parse(name, text)
}

func parse(path string, text []byte) (*File, error) {
	f, err := decodeFile(path, text)
	if err != nil { // the checks would only repeat its problems
		return nil, err
	}
	c := checker{declared: map[[2]string]Place{}, subjects: map[string]bool{}, holders: map[string]*Schema{}}
	c.file(f)
	if len(c.problems) > 0 {
		return nil, errors.Join(c.problems...)
	}
	return f, nil
}

func decodeFile(path string, text []byte) (*File, error) {
	root, err := parseYAML(path, text)
	if err != nil {
		return nil, err
	}
	f, d := &File{}, decoder{path: path}
	d.decode(root, reflect.ValueOf(f).Elem(), field{name: "the file"})
	return f, errors.Join(d.problems...)
}

// parseYAML returns the only document.
func parseYAML(path string, text []byte) (root *yaml.Node, _ error) {
	isJSON := bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) && json.Valid(text)
	for i, line := range bytes.Split(text, []byte("\n")) {
		if !utf8.Valid(line) {
			return nil, Place{path, i + 1}.Wrap(errors.New("the line is not UTF-8: save the file as UTF-8"))
		}
		if !isJSON && misplacedSpace.Match(line) {
			return nil, Place{path, i + 1}.Wrap(errors.New("the line has a no-break space, as web pages have: replace it with a space"))
		}
	}
	if isJSON {
		return parseJSON(path, text)
	}
	for documents := yaml.NewDecoder(bytes.NewReader(text)); ; {
		var document yaml.Node
		switch err := documents.Decode(&document); {
		case errors.Is(err, io.EOF) && root == nil: // as a failed export leaves it
			return nil, fmt.Errorf("%s is empty; a file that declares nothing has the text {}", path)
		case errors.Is(err, io.EOF):
			return root, nil
		case err != nil:
			return nil, syntaxError(path, text, err)
		case document.Content[0].ShortTag() == nullTag:
		case root != nil:
			return nil, Place{path, document.Line}.Wrap(errors.New(`a second document begins here: remove the "---", and join the sections`))
		default:
			root = document.Content[0]
		}
	}
}

// misplacedSpace matches a no-break space in a line's indentation or after its key.
var misplacedSpace = regexp.MustCompile(`^[ -]*([\w.-]+:)?\x{A0}`)

var yamlError = regexp.MustCompile(`^yaml: (?:line (\d+): )?(.*)`)

// syntaxAdvice maps a part of the library's messages to their usual cause.
var syntaxAdvice = [][2]string{
	{"mapping values are not allowed", "check the indentation, and put a value that has a colon in quotes"},
	{"did not find expected key", "the keys of one entry must begin in the same column"},
	{"did not find expected '-'", `the entries of a list must begin in the same column, and their other keys after the "- "`},
	{"alphabetic or numeric character", `put a value that begins with * or & in quotes`},
	{"unknown anchor", `put a value that begins with * in quotes`},
	{"unknown escape character", `put a value that has a backslash in single quotes`},
	{"invalid Unicode character escape", `write the character itself, or one escape such as \U0001F600`},
	{"could not find expected ':'", `a key needs a colon and a space after it`},
}

func syntaxError(path string, text []byte, err error) error {
	parts := yamlError.FindStringSubmatch(err.Error())
	if parts == nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	line, _ := strconv.Atoi(parts[1])
	place, message := Place{path, max(line, 1)}, "this is not valid YAML: "+parts[2]
	for i, source := range strings.Split(string(text), "\n") {
		if i+1 >= line && i < line+2 && strings.HasPrefix(strings.TrimLeft(source, " "), "\t") {
			return Place{path, i + 1}.Wrap(errors.New("the line is indented with a tab: YAML needs spaces"))
		}
	}
	for _, advice := range syntaxAdvice {
		if strings.Contains(parts[2], advice[0]) {
			message += "; " + advice[1]
		}
	}
	return place.Wrap(errors.New(message))
}

package setup

import (
	"bytes"
	"encoding/json"
	"fmt"

	"sluice/internal/strictjson"

	"go.yaml.in/yaml/v3"
)

// A jsonReader turns valid JSON into YAML nodes. The YAML library would refuse surrogate pairs, long
// keys and some control characters, and would fold others.
type jsonReader struct {
	tokens *json.Decoder
	text   []byte
	read   int64 // how much of text the tokens so far cover
	place  Place // of the last token
}

func parseJSON(path string, text []byte) (*yaml.Node, error) {
	r := jsonReader{tokens: json.NewDecoder(bytes.NewReader(text)), text: text, place: Place{path, 1}}
	r.tokens.UseNumber()
	root, err := r.node()
	return root, r.place.Wrap(err)
}

func (r *jsonReader) token() (json.Token, error) {
	token, err := r.tokens.Token()
	source := r.text[r.read:r.tokens.InputOffset()]
	r.read = r.tokens.InputOffset()
	r.place.Line += bytes.Count(source, []byte("\n"))
	if err := strictjson.CheckText(source); err != nil {
		return nil, err
	}
	return token, err
}

// node recurses no deeper than json.Valid allows.
func (r *jsonReader) node() (*yaml.Node, error) {
	token, err := r.token()
	if err != nil {
		return nil, err
	}
	n := &yaml.Node{Kind: yaml.ScalarNode, Value: fmt.Sprint(token), Line: r.place.Line}
	switch token.(type) {
	case nil:
		n.Tag = nullTag
		n.Value = "null"
	case bool:
		n.Tag = "!!bool"
	case json.Number:
		n.Tag = "!!float"
	case string:
		n.Tag = "!!str"
	default:
		return r.collection(token, n.Line)
	}
	return n, nil
}

func (r *jsonReader) collection(opening json.Token, line int) (*yaml.Node, error) {
	n := &yaml.Node{Kind: yaml.SequenceNode, Line: line}
	if opening == json.Delim('{') {
		n.Kind = yaml.MappingNode
	}
	for r.tokens.More() {
		element, err := r.node()
		if err != nil {
			return nil, err
		}
		n.Content = append(n.Content, element)
	}
	_, err := r.token()
	return n, err
}

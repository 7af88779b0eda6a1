package setup

import (
	"bytes"
	"encoding/json/jsontext"
	"errors"

	"go.yaml.in/yaml/v3"

	"sluice/internal/strictjson"
)

// A jsonReader turns valid JSON into YAML nodes. The YAML library would refuse surrogate pairs, long
// keys and some control characters, and would fold others.
type jsonReader struct {
	tokens *jsontext.Decoder
	text   []byte
	read   int64 // how much of text the tokens so far cover
	place  Place // of the last token
}

func parseJSON(path string, text []byte) (*yaml.Node, error) {
	if syntax, ok := errors.AsType[*strictjson.SyntaxError](strictjson.UnmarshalForeign(text, new(jsontext.Value))); ok {
		return nil, Place{path, syntax.Line}.Wrap(syntax.Err)
	}
	// The decoder of the nodes reports a repeated key, as it does in YAML.
	r := jsonReader{tokens: jsontext.NewDecoder(bytes.NewReader(text), jsontext.AllowDuplicateNames(true)), text: text, place: Place{path, 1}}
	root, err := r.node()
	return root, r.place.Wrap(err)
}

func (r *jsonReader) token() (jsontext.Token, error) {
	token, err := r.tokens.ReadToken()
	r.place.Line += bytes.Count(r.text[r.read:r.tokens.InputOffset()], []byte("\n"))
	r.read = r.tokens.InputOffset()
	return token, err
}

var scalarTags = map[jsontext.Kind]string{'n': nullTag, 't': "!!bool", 'f': "!!bool", '0': "!!float", '"': "!!str"}

// node recurses no deeper than the decoder allows.
func (r *jsonReader) node() (*yaml.Node, error) {
	token, err := r.token()
	if err != nil {
		return nil, err
	}
	if tag, isScalar := scalarTags[token.Kind()]; isScalar {
		return &yaml.Node{Kind: yaml.ScalarNode, Tag: tag, Value: token.String(), Line: r.place.Line}, nil
	}
	n := &yaml.Node{Kind: yaml.SequenceNode, Line: r.place.Line}
	if token.Kind() == '{' {
		n.Kind = yaml.MappingNode
	}
	for r.tokens.PeekKind() != '}' && r.tokens.PeekKind() != ']' {
		element, err := r.node()
		if err != nil {
			return nil, err
		}
		n.Content = append(n.Content, element)
	}
	_, err = r.token()
	return n, err
}

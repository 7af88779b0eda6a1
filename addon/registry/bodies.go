package registry

// The bodies of responses.

import (
	"bytes"
	"encoding/json"
	"io"
	"slices"

	"sluice/addon/registry/catalog"
	"sluice/addon/registry/schema"
)

// A streamer is a body that writes itself.
type streamer interface{ stream(io.Writer) }

// rawBody is sent as it is.
type rawBody string

func (b rawBody) stream(w io.Writer) { _, _ = io.WriteString(w, string(b)) }

// noContent is the body of status 204.
type noContent struct{}

func (noContent) stream(io.Writer) {}

// versionList is encoded one version at a time, because it can be as large as the catalog.
type versionList struct {
	versions []*catalog.Version
	aliases  map[string][]string // by subject; nil unless the request asks for them
}

func (l versionList) stream(w io.Writer) {
	rawBody("[").stream(w)
	for i, v := range l.versions {
		if i > 0 {
			rawBody(",").stream(w)
		}
		body := bodyOf(v)
		body.Aliases = l.aliases[v.Subject]
		body.stream(w)
	}
	rawBody("]").stream(w)
}

type jsonBody struct{ value any }

// stream ignores errors: the types of this file always encode, and a write fails only if the client has
// gone. The text has no final newline, since scripts compare it with Confluent's.
func (b jsonBody) stream(w io.Writer) { _, _ = w.Write(encodeJSON(b.value)) }

func encodeJSON(value any) []byte {
	var encoded bytes.Buffer
	encoder := json.NewEncoder(&encoded)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(value)
	return bytes.TrimSuffix(encoded.Bytes(), []byte("\n"))
}

type versionBody struct {
	Subject string `json:"subject"`
	Version int32  `json:"version"`
	ID      *int32 `json:"id,omitempty"` // nil if the request named the schema by it
	GUID    string `json:"guid"`
	catalog.Definition
	Tags        []schema.EntityTags `json:"schemaTags,omitempty"`
	Aliases     []string            `json:"aliases,omitempty"`
	MaxID       int32               `json:"maxId,omitempty"`
	TimestampMs int64               `json:"ts"`
	Deleted     bool                `json:"deleted"`

	text schemaText // Text is empty until the body is sent
}

func (b versionBody) stream(w io.Writer) { b.text.streamWithin(w, &b, &b.Text) }

type registration struct {
	ID      int32  `json:"id"`
	Version int32  `json:"version"`
	GUID    string `json:"guid"`
	catalog.Definition

	text schemaText // Text is empty until the body is sent
}

func (b registration) stream(w io.Writer) { b.text.streamWithin(w, &b, &b.Text) }

type verdict struct {
	Compatible bool     `json:"is_compatible"`
	Messages   []string `json:"messages,omitzero"`
}

type subjectVersion struct {
	Subject string `json:"subject"`
	Version int32  `json:"version"`
}

type contextID struct {
	Context string `json:"context"`
	ID      int32  `json:"id"`
}

type modeBody struct {
	Mode catalog.Mode `json:"mode,omitempty"`
}

func bodyOf(v *catalog.Version) versionBody {
	return versionBody{
		Subject: v.Subject, Version: v.Number, ID: new(v.ID), GUID: v.GUID.String(), Definition: v.Definition,
		TimestampMs: v.TimestampMs, Deleted: v.Deleted, text: v.TextParts(),
	}
}

// describe returns a version in the form that the format, referenceFormat and findTags parameters ask for.
// Without them it needs no parsing, so it also serves text that only another registry accepts.
func (c *call) describe(state *catalog.Catalog, v *catalog.Version) (versionBody, error) {
	body := bodyOf(v)
	if c.query.Get("referenceFormat") == "qualified" {
		body.References = slices.Clone(v.References)
		for i, r := range v.References {
			body.References[i].Subject = catalog.Within(catalog.ContextOf(v.Subject), r.Subject)
		}
	}
	if wanted := c.query["findTags"]; len(wanted) > 0 {
		err := c.work(func(parse catalog.Parser) (err error) {
			body.Tags, err = state.Tags(parse, v)
			return err
		})
		if err != nil {
			return body, err
		}
		body.Tags = withAnyOf(body.Tags, wanted)
	}
	form := c.query.Get("format")
	if !(form == "serialized" && v.Type == schema.Protobuf || form == "resolved" && v.Type == schema.Avro) {
		return body, nil
	}
	err := c.work(func(parse catalog.Parser) error {
		parsed, err := state.Parse(parse, v)
		switch s := parsed.(type) {
		case schema.Serializer:
			body.text = schemaText{s.Serialized()}
		case schema.Inliner:
			body.text = schemaText{s.Inlined()}
		}
		return err
	})
	return body, err
}

// withAnyOf keeps the entities that have one of the wanted tags, among which "*" stands for any.
func withAnyOf(entities []schema.EntityTags, wanted []string) []schema.EntityTags {
	isWanted := map[string]bool{}
	for _, tag := range wanted {
		isWanted[tag] = true
	}
	return slices.DeleteFunc(entities, func(e schema.EntityTags) bool {
		return !slices.ContainsFunc(e.Tags, func(tag string) bool { return isWanted[tag] || isWanted["*"] })
	})
}

package console

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/console/readable"
	"sluice/addon/registry/schema"
	"sluice/addon/registry/schemas"
	"sluice/broker/web"
	"sluice/client/access"
	"sluice/protocol/schemawire"
)

// Registry is a caller's way to the schema registry.
type Registry struct {
	*schemas.Client
	// External means that the registry sees the node's login and not the caller, so it cannot apply
	// the caller's rights.
	External bool
}

var errNoRegistry = web.Errorf(http.StatusNotFound,
	"This node has no schema registry. Start it with --schema-registry HOST:PORT, or set sluice.console.schema.registry.url.")

// decoder returns how to read a topic's records, or nil if they are shown as they are.
func (c *call) decoder(topic string) readable.Decoder {
	if internal := readable.Internal(topic); internal != nil || c.registry == nil && c.schemaFiles(topic) == (schemaFiles{}) {
		return internal
	}
	if c.decoders[topic] != nil {
		return c.decoders[topic]
	}
	codec, err := c.codec(topic)
	if err != nil {
		return func(*kgo.Record) (key, value *readable.Decoded) { return nil, &readable.Decoded{Err: err} }
	}
	c.decoders[topic] = readable.Schemas(c, codec)
	return c.decoders[topic]
}

// hasKeySchema reports whether the topic's keys may be encoded with a schema.
func (c *call) hasKeySchema(topic string) bool {
	if attached := c.schemaFiles(topic).Key; attached || c.registry == nil {
		return attached
	}
	_, err := c.registry.VersionNumbers(c, schemas.Key.SubjectIn(topic, c.topicOverrides(topic)))
	return !schemas.IsNotFound(err)
}

// browsableRegistry returns the registry if the user may look through its subjects.
func (c *call) browsableRegistry() (*Registry, error) {
	switch {
	case c.registry == nil:
		return nil, errNoRegistry
	case c.registry.External:
		return c.registry, c.requireClusterDescribe()
	}
	return c.registry, nil
}

type schemaVersion struct {
	Subject    string            `json:"subject" doc:"Empty for a schema that was looked up by ID."`
	Version    int               `json:"version" doc:"0 if the user may list the subject but not read it."`
	ID         int32             `json:"id"`
	Type       string            `json:"type" doc:"AVRO, PROTOBUF or JSON."`
	Text       string            `json:"text" doc:"Empty in a list."`
	References []schemaReference `json:"references"`
	Messages   []string          `json:"messages,omitempty" doc:"Of a Protobuf schema that is shown by itself."`
}

type schemaReference struct {
	Name    string `json:"name"`
	Subject string `json:"subject"`
	Version int    `json:"version"`
}

func newSchemaVersion(v schemas.Version) schemaVersion {
	shown := schemaVersion{Subject: v.Subject, Version: v.Version, ID: v.ID, Type: string(v.Type), Text: v.Text}
	for _, r := range v.References {
		shown.References = append(shown.References, schemaReference{r.Name, r.Subject, r.Version})
	}
	return shown
}

// withMessages is newSchemaVersion with the messages that a record can be encoded as. A schema that the
// user cannot use, as without the right to its references, has none.
func (c *call) withMessages(v schemas.Version, subject string) schemaVersion {
	shown := newSchemaVersion(v)
	if v.Type != schema.Protobuf {
		return shown
	}
	if encoder, err := schemas.NewCodec(c.registry.Client).Encoder(c, schemas.Choice{ID: v.ID, Subject: subject}); err == nil {
		shown.Messages = encoder.Messages()
	}
	return shown
}

func (c *call) listSubjects(empty) (subjects []schemaVersion, err error) {
	registry, err := c.browsableRegistry()
	if err != nil {
		return nil, err
	}
	latest, err := registry.LatestVersions(c)
	for _, v := range latest {
		v.Text = ""
		subjects = append(subjects, newSchemaVersion(v))
	}
	return subjects, err
}

type subjectList struct {
	paged
	Subjects []schemaVersion `json:"subjects"`
}

func (c *call) pageSubjects(q paging) (list subjectList, _ error) {
	all, err := c.listSubjects(empty{})
	list.Subjects, list.paged = subjectListing().cut(q, all)
	return list, err
}

type subjectName struct {
	Subject string `query:"subject" json:"-"`
}

type subjectQuery struct {
	subjectName
	Version int `query:"version" json:"-" doc:"By default the latest."`
	Against int `query:"against" json:"-" doc:"The version to compare with; by default the one before."`
}

type subject struct {
	Compatibility string         `json:"compatibility" doc:"Empty if the user may not see it."`
	Inherited     bool           `json:"inherited" doc:"The level is the registry's default."`
	Levels        []string       `json:"levels" doc:"Those that can be set."`
	Versions      []int          `json:"versions"`
	Shown         schemaVersion  `json:"shown"`
	Against       *schemaVersion `json:"against" doc:"Null for the first version."`
}

func (c *call) describeSubject(q subjectQuery) (s subject, err error) {
	if q.Subject == "" || q.Version < 0 || q.Against < 0 {
		return s, badRequest("the subject is required, and versions start at 1")
	}
	registry, err := c.browsableRegistry()
	if err != nil {
		return s, err
	}
	shown, err := registry.Version(c, q.Subject, cmp.Or(q.Version, schemas.Latest))
	if err != nil {
		return s, err
	}
	s.Shown = c.withMessages(shown, q.Subject)
	s.Versions, err = registry.VersionNumbers(c, q.Subject)
	if err != nil {
		return s, err
	}
	if level, err := registry.Compatibility(c, q.Subject); err == nil {
		s.Compatibility = level.Level
		s.Inherited = level.Inherited
	}
	s.Levels = schemas.Levels()
	if at := slices.Index(s.Versions, shown.Version); q.Against == 0 && at > 0 {
		q.Against = s.Versions[at-1]
	}
	if q.Against == 0 {
		return s, nil
	}
	against, err := registry.Version(c, q.Subject, q.Against)
	s.Against = new(newSchemaVersion(against))
	return s, err
}

type schemaID struct {
	ID      int32  `query:"id" json:"-"`
	Subject string `query:"subject" json:"-" doc:"One that has the schema, or a context such as :.prod:. Each context has its own IDs."`
	Topic   string `query:"topic" json:"-" doc:"Its config names the context of a subject that has none."`
}

func (c *call) describeSchema(q schemaID) (schemaVersion, error) {
	registry, err := c.browsableRegistry()
	if err != nil {
		return schemaVersion{}, err
	}
	if schemas.ContextOf(q.Subject) == "" {
		q.Subject = schemas.TopicContext(c.topicOverrides(q.Topic)) + q.Subject
	}
	v, err := registry.ByRef(c, schemawire.Ref{ID: q.ID}, q.Subject)
	v.ID = q.ID
	return c.withMessages(v, q.Subject), err
}

type registration struct {
	subjectName
	Type       string            `json:"type" doc:"AVRO, PROTOBUF or JSON."`
	Text       string            `json:"text"`
	References []schemaReference `json:"references,omitempty"`
}

func (c *call) registerSchema(q registration) (schemaVersion, error) {
	registry, err := c.changeableRegistry()
	switch {
	case err != nil:
		return schemaVersion{}, err
	case q.Subject == "" || !slices.Contains([]schema.Type{schema.Avro, schema.Protobuf, schema.JSON}, schema.Type(q.Type)):
		return schemaVersion{}, badRequest("the subject is required, and the type must be AVRO, PROTOBUF or JSON")
	}
	if err := access.CheckName(access.SubjectName, q.Subject); err != nil {
		return schemaVersion{}, badRequest("%w", err)
	}
	definition := schemas.Definition{Type: schema.Type(q.Type), Text: q.Text}
	for _, r := range q.References {
		definition.References = append(definition.References, schemas.Reference{Name: r.Name, Subject: r.Subject, Version: r.Version})
	}
	v, err := registry.Register(c, q.Subject, definition, false)
	return newSchemaVersion(v), err
}

// schemaChoice selects the schema with which to encode a key or a value, whose bytes are then JSON.
type schemaChoice struct {
	ID      int32  `json:"id,omitempty"`
	Subject string `json:"subject,omitempty" doc:"Without an ID, its latest version is used. By default the topic's schema file, or else its subject."`
	Message string `json:"message,omitempty" doc:"Of a Protobuf schema; by default its first."`
	None    bool   `json:"none,omitempty" doc:"Write the bytes as they are, even if the topic has a schema file."`
}

// encode replaces a part of a record by its encoding. Without a choice, the topic's schema file applies.
func (c *call) encode(r *kgo.Record, part schemas.Part, choice *schemaChoice) (warning string, _ error) {
	if choice == nil {
		return cmp.Or(c.subjectWarning(r, part), c.encodeAttached(r, part)), nil
	}
	if choice.None {
		return "", nil
	}
	encoder, err := c.encoder(r.Topic, part, *choice)
	if err == errNoRegistry || errors.As(err, new(*schemas.Error)) {
		return "", err
	}
	var data []byte
	if err == nil {
		data, err = encoder.EncodeNext(&schemas.Input{Warn: func(text string) { warning = text }}, *part.Of(r))
	}
	if err != nil {
		return "", badRequest("Cannot encode the %s: %w", part, err)
	}
	part.Replace(r, data)
	return warning, nil
}

// subjectWarning notices plain bytes for a topic whose consumers expect the ID of a registered schema.
func (c *call) subjectWarning(r *kgo.Record, part schemas.Part) string {
	configs, data := c.topicOverrides(r.Topic), *part.Of(r)
	if c.registry == nil || data == nil || configs[part.Config()] != "" {
		return ""
	}
	if _, _, err := schemawire.Split(data, nil); err == nil {
		return ""
	}
	subject := part.SubjectIn(r.Topic, configs)
	if _, err := c.registry.VersionNumbers(c, subject); err != nil {
		return ""
	}
	return fmt.Sprintf("Written as it is, although the registry has the subject %s. Consumers that expect its schema cannot read the %s.", subject, part)
}

func (c *call) encoder(topic string, part schemas.Part, choice schemaChoice) (*schemas.Encoder, error) {
	if choice.ID == 0 && choice.Subject == "" {
		switch local, err := schemas.Attached(c.topicOverrides(topic), part); {
		case err != nil:
			return nil, err
		case local != nil:
			return local.Encoder(), nil
		}
	}
	if c.registry == nil {
		return nil, errNoRegistry
	}
	return schemas.NewCodec(c.registry.Client).Encoder(c, schemas.Choice{
		ID: choice.ID, Subject: cmp.Or(choice.Subject, part.SubjectIn(topic, c.topicOverrides(topic))), Message: choice.Message,
	})
}

// withRegistryStatus gives a registry's error an HTTP status. A 401 is about the node's login, and
// would make the page ask for the user's.
func withRegistryStatus(err error, failed *schemas.Error) error {
	switch failed.Status {
	case http.StatusForbidden, http.StatusNotFound, http.StatusConflict:
		return web.Errorf(failed.Status, "%w", err)
	case http.StatusBadRequest, http.StatusUnprocessableEntity, http.StatusRequestEntityTooLarge:
		return badRequest("%w", err)
	}
	return err
}

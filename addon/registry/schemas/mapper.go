package schemas

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"sluice/addon/registry/schema"
	"sluice/protocol/schemawire"
)

// Mapper makes copies of a topic's records name their schemas in another registry, and registers those
// there. It is not safe for concurrent use.
type Mapper struct {
	// Unmapped counts the keys and values that only seem to name a schema, and so stay as they are.
	Unmapped int64
	// DryRun registers nothing. A key then gets an arbitrary other ID, unless the target already has its
	// schema under the same one, and a value stays as it is.
	DryRun bool

	source         *Codec
	target         *Client
	topic, toTopic string
	toContext      string             // the prefix of the target topic's subjects; UseConfigs sets it
	stated         map[string]Stated  // by the source's subject; the results of statedIn
	mapped         map[use]*Version   // in the target; nil if the part cannot have that schema
	ofTopic        map[use]bool       // the results of isOfTopic
	carried        map[carry]*Version // the results of carry
	begun          map[carry]bool     // the versions whose references are being carried
	extended       map[route]bool     // set when extend begins, and cleared if it fails
	latest         *Witness           // the last schema mapped since the call of Witness, without its Digest
}

type use struct {
	part Part
	ref  schemawire.Ref
}

// NewMapper returns a mapper for a copy from one topic to another.
func NewMapper(source *Client, topic string, target *Client, toTopic string) *Mapper {
	return &Mapper{
		source: NewCodec(source), target: target, topic: topic, toTopic: toTopic, stated: map[string]Stated{}, ofTopic: map[use]bool{},
		mapped: map[use]*Version{}, carried: map[carry]*Version{}, begun: map[carry]bool{}, extended: map[route]bool{},
	}
}

// UseConfigs gives the mapper the configs of both topics, which may name their contexts. It must precede Map.
func (m *Mapper) UseConfigs(source, target map[string]string) {
	m.source.UseContext(m.topic, source)
	m.toContext = TopicContext(target)
}

// TargetError wraps a failure of a Mapper's target.
type TargetError struct{ Err error }

func (e *TargetError) Error() string { return e.Err.Error() }
func (e *TargetError) Unwrap() error { return e.Err }

// NamesSchema reports whether the key or the value looks as if it named a schema.
func NamesSchema(r *kgo.Record) bool {
	_, _, key := Key.split(r)
	_, _, value := Value.split(r)
	return key || value
}

// LikelyNamesSchema is NamesSchema, except that it takes 8 bytes for a number, such as a timestamp in a key.
func LikelyNamesSchema(r *kgo.Record) bool {
	return slices.ContainsFunc([]Part{Key, Value}, func(p Part) bool {
		ref, payload, framed := p.split(r)
		return framed && !ref.HasGUID && (len(payload) != longPayloadBytes || p.header(r) != nil) // a GUID means one schema everywhere
	})
}

func (p Part) split(r *kgo.Record) (ref schemawire.Ref, payload []byte, framed bool) {
	data := *p.Of(r)
	ref, payload, err := schemawire.Split(data, p.header(r))
	return ref, payload, data != nil && err == nil && (ref.HasGUID || ref.ID > 0)
}

// Map changes the schema ids of a record. The payloads stay as they are.
func (m *Mapper) Map(ctx context.Context, r *kgo.Record) error {
	for _, part := range []Part{Key, Value} {
		ref, payload, framed := part.split(r)
		if !framed || m.DryRun && part == Value {
			continue
		}
		header := part.header(r)
		to, err := m.find(ctx, use{part, ref}, payload, header != nil)
		switch {
		case err != nil:
			return err
		case to == nil:
			m.Unmapped++
		case header == nil:
			*part.Of(r) = append(schemawire.Ref{ID: to.ID}.Append(nil), payload...)
		default:
			part.setHeader(r, append(to.refLike(ref).Append(nil), header[len(ref.Append(nil)):]...))
		}
	}
	return nil
}

// refLike names the version by its guid if the other does, and if it has one.
func (v *Version) refLike(other schemawire.Ref) schemawire.Ref {
	if guid, err := schemawire.ParseGUID(v.GUID); err == nil && other.HasGUID {
		return schemawire.Ref{GUID: guid, HasGUID: true}
	}
	return schemawire.Ref{ID: v.ID}
}

func (p Part) setHeader(r *kgo.Record, value []byte) {
	for i, h := range slices.Backward(r.Headers) {
		if p.isHeader(h) {
			r.Headers[i].Value = value
			return
		}
	}
}

// find returns the target's version, or nil if the part only seems to name a schema.
func (m *Mapper) find(ctx context.Context, u use, payload []byte, inHeader bool) (*Version, error) {
	e, err := m.source.lookUp(ctx, m.source.nameIn(m.topic, u.part, u.ref))
	if errors.As(err, new(*RecordError)) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if !inHeader { // only a serializer writes that header
		if meant, err := m.isMeant(ctx, u, e.schema, payload); err != nil || !meant {
			return nil, err
		}
	}
	to, known := m.mapped[u]
	if known {
		return to, nil
	}
	if m.DryRun {
		to, err = m.predict(ctx, u)
	} else {
		to, err = m.register(ctx, u, e.id)
	}
	if err == nil {
		m.mapped[u] = to
	}
	if err == nil && to != nil && !m.DryRun {
		m.latest = &Witness{Subject: cmp.Or(to.Subject, m.targetSubject(u.part)), ID: to.ID}
	}
	return to, err
}

// longPayloadBytes is what follows the seeming ID in a big-endian number of 8 bytes.
const longPayloadBytes = 3

// isMeant reports whether the bytes before a payload are an ID. Other data can begin with byte 0 too, and
// must not change. But deserializers also read payloads that do not strictly fit their schema, and with
// the source's ID those would name another schema in the target.
func (m *Mapper) isMeant(ctx context.Context, u use, s schema.Schema, payload []byte) (bool, error) {
	if plausible(s, payload) {
		return true, nil
	}
	if len(payload) == longPayloadBytes {
		return false, nil
	}
	if s.Type() == schema.Protobuf {
		if _, err := s.Decode(payload); err == nil { // it has fields that the schema lacks
			return true, nil
		}
	}
	return m.isOfTopic(ctx, u)
}

func plausible(s schema.Schema, payload []byte) bool {
	switch s.Type() {
	case schema.Protobuf:
		return s.Validate(withIndexes(s, payload)) == nil
	case schema.JSON: // serializers need not validate
		_, err := s.Decode(payload)
		return err == nil
	}
	return s.Validate(payload) == nil
}

// isOfTopic reports whether the source topic's own subject has an ID.
func (m *Mapper) isOfTopic(ctx context.Context, u use) (bool, error) {
	if u.ref.HasGUID { // no data begins with a registered GUID by chance
		return true, nil
	}
	if found, known := m.ofTopic[u]; known {
		return found, nil
	}
	own := m.sourceSubject(u.part)
	uses, err := m.usesOf(sr.WithParams(ctx, sr.ShowDeleted), Version{}, u.ref.ID, own)
	if err != nil {
		return false, err
	}
	m.ofTopic[u] = indexOfSubject(uses, own) >= 0
	return m.ofTopic[u], nil
}

func indexOfSubject(uses []sr.SubjectVersion, subject string) int {
	return slices.IndexFunc(uses, func(v sr.SubjectVersion) bool { return unqualified(v.Subject) == unqualified(subject) })
}

func (m *Mapper) sourceSubject(p Part) string { return m.source.contexts[m.topic] + p.Subject(m.topic) }
func (m *Mapper) targetSubject(p Part) string { return m.toContext + p.Subject(m.toTopic) }

// predict stands in for register in a dry run.
func (m *Mapper) predict(ctx context.Context, u use) (*Version, error) {
	v, err := m.source.client.ByRef(ctx, u.ref, m.sourceSubject(u.part))
	if err != nil {
		return nil, err
	}
	held, err := m.target.ByRef(ctx, u.ref, m.targetSubject(u.part))
	if ignoreUnknown(err) != nil {
		return nil, &TargetError{err}
	}
	if err == nil && held.Text == v.Text {
		return &held, nil
	}
	return &Version{ID: ^u.ref.ID}, nil
}

// register puts a schema under the subject that corresponds to its subject in the source.
func (m *Mapper) register(ctx context.Context, u use, id int32) (*Version, error) {
	own, toOwn := m.sourceSubject(u.part), m.targetSubject(u.part)
	v, err := m.source.client.ByRef(ctx, u.ref, own)
	if err != nil {
		return nil, err
	}
	uses, err := m.usesOf(sr.WithParams(ctx, sr.ShowDeleted), v, id, own)
	if err != nil {
		return nil, err
	}
	if at := indexOfSubject(uses, own); at >= 0 {
		return m.carry(ctx, carry{route{uses[at].Subject, toOwn}, uses[at].Version})
	}
	for _, v := range uses {
		if strings.HasSuffix(v.Subject, "-key") || strings.HasSuffix(v.Subject, "-value") {
			continue
		}
		if name, ofTopic := strings.CutPrefix(unqualified(v.Subject), m.topic+"-"); ofTopic { // the record name strategies
			return m.carry(ctx, carry{route{v.Subject, m.toContext + m.toTopic + "-" + name}, v.Version})
		}
		return m.carry(ctx, carry{route{v.Subject, m.toContext + unqualified(v.Subject)}, v.Version})
	}
	ofValues := func(v sr.SubjectVersion) bool { return strings.HasSuffix(v.Subject, "-value") }
	switch {
	case len(uses) == 0:
		return m.addWithoutOrder(ctx, toOwn, v)
	case u.part == Key && !slices.ContainsFunc(uses, func(v sr.SubjectVersion) bool { return !ofValues(v) }):
		return nil, nil // a number that happens to be a valid payload
	}
	return m.carry(ctx, carry{route{uses[0].Subject, toOwn}, uses[0].Version})
}

// usesOf returns versions of the source that have a schema. id is 0 if the registry has not told it.
func (m *Mapper) usesOf(ctx context.Context, v Version, id int32, subject string) ([]sr.SubjectVersion, error) {
	if id == 0 {
		found, err := m.source.client.LookUp(ctx, subject, v.Definition)
		if err != nil {
			return nil, ignoreUnknown(err)
		}
		return []sr.SubjectVersion{{Subject: found.Subject, Version: found.Version}}, nil
	}
	uses, err := m.source.client.api.SchemaVersionsByID(sr.WithParams(ctx, sr.Subject(subject)), int(id))
	return uses, ignoreNotFound(failed(err, "list the subjects of the schema with id %d", id))
}

// ignoreUnknown also takes a subject that the user may not read for one without the schema.
func ignoreUnknown(err error) error {
	if isDenied(err) || IsInvalid(err) {
		return nil
	}
	return ignoreNotFound(err)
}

func unqualified(subject string) string { return strings.TrimPrefix(subject, ContextOf(subject)) }

// Package validate checks that produced records have schemas of their topic's subjects.
//
// A batch is accepted on the cached catalog, without a wait. It is refused for an unknown schema only
// on a confirmed one, so a producer can use a schema as soon as any node has registered it.
//
// A Validator is safe for concurrent use.
package validate

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"sluice/addon/registry/catalog"
	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/format"
	"sluice/addon/registry/store"
	"sluice/broker/backend"
	"sluice/broker/config"
	"sluice/protocol/record"
	"sluice/protocol/schemawire"
)

const (
	// maxAge is the age at which a batch starts a refresh of the catalog, so that a permanent deletion
	// on another node takes effect.
	maxAge = time.Second
	// maxWait is how long a batch, and with it its connection, waits for the latest catalog.
	maxWait = 2 * time.Second
	// maxRecordErrors ends the check of a batch that is refused anyway.
	maxRecordErrors = 100
)

// Validator checks the batches of one broker.
type Validator struct {
	Store   *store.Store
	Schemas *format.Cache
}

// CheckCached implements backend.SchemaChecker.
func (v *Validator) CheckCached(topic string, rules *config.SchemaValidation, batch record.Batch) (decided bool, _ error) {
	cached, age := v.Store.Cached()
	if cached == nil {
		return false, nil
	}
	if age > maxAge {
		v.Store.Refresh()
	}
	unknown, err := v.check(cached, topic, rules, batch)
	if unknown {
		return false, nil
	}
	return true, err
}

// CheckLatest implements backend.SchemaChecker.
func (v *Validator) CheckLatest(ctx context.Context, topic string, rules *config.SchemaValidation, batch record.Batch) error {
	ctx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	latest, err := v.Store.Latest(ctx)
	if err != nil {
		return fmt.Errorf("%w: %w", backend.ErrSchemasUnavailable, err)
	}
	if unknown, err := v.check(latest, topic, rules, batch); !unknown {
		return err
	}
	// A producer drops a refused batch, so a replaced leader's catalog must not decide that.
	confirmed, err := v.Store.Confirmed(ctx)
	if err != nil {
		return fmt.Errorf("%w: %w", backend.ErrSchemasUnavailable, err)
	}
	_, err = v.check(confirmed, topic, rules, batch)
	return err
}

// check also reports whether a newer catalog could change the verdict on some record.
func (v *Validator) check(c *catalog.Catalog, topic string, rules *config.SchemaValidation, batch record.Batch) (unknown bool, _ error) {
	context := catalog.ContextOf(schemawire.ContextPrefix(rules.Context))
	key := part{schemas: v.Schemas, catalog: c, context: context, topic: topic, rule: rules.Key, isKey: true, name: "key", header: schemawire.KeyHeader}
	value := part{schemas: v.Schemas, catalog: c, context: context, topic: topic, rule: rules.Value, name: "value", header: schemawire.ValueHeader}
	if batch.Skim(func(k, v []byte) bool {
		return (key.repeats(k) || key.check(k, nil) == nil) && (value.repeats(v) || value.check(v, nil) == nil)
	}) {
		return false, nil
	}
	var refused []record.RecordError
	var firstRefused string // "key" or "value"
	index := int32(-1)
	for r, err := range batch.Records(0) {
		if err != nil {
			return false, &record.Invalid{Kind: record.KindInvalidRecord, Message: "the records cannot be checked against their schemas: " + err.Error()}
		}
		index++
		if len(r.Headers) == 0 && key.repeats(r.Key) && value.repeats(r.Value) {
			continue
		}
		checked := key.name
		err = key.check(r.Key, r.Headers)
		if err == nil {
			checked = value.name
			err = value.check(r.Value, r.Headers)
		}
		if err != nil {
			firstRefused = cmp.Or(firstRefused, checked)
			refused = append(refused, record.RecordError{BatchIndex: index, Message: err.Error()})
		}
		if len(refused) == maxRecordErrors {
			break
		}
	}
	if refused == nil {
		return false, nil
	}
	message := fmt.Sprintf("record %d of the batch fails the schema validation of topic %s: %s", refused[0].BatchIndex, topic, refused[0].Message)
	return key.unknown || value.unknown, &record.Invalid{Kind: record.KindInvalidRecord, Message: message, RecordErrors: refused, Config: "confluent." + firstRefused + ".schema.validation"}
}

// A part checks the keys or the values of one batch.
type part struct {
	schemas      *format.Cache
	catalog      *catalog.Catalog
	context      string // of the topic's subjects and IDs
	topic        string
	rule         config.SchemaRule
	isKey        bool
	name, header string

	// passed is the id frame of a record whose subject is right whatever its payload, if hasPassed is set.
	// matcher is that record's schema if payloads are checked, and otherwise nil.
	passed    [schemawire.IDFrameBytes]byte
	hasPassed bool
	matcher   schema.Schema

	last    *known                    // the schema of the previous record, which most records repeat; or nil
	seen    map[schemawire.Ref]*known // the other schemas of the batch
	unknown bool                      // some record's schema was missing from the catalog or from its subject
}

// known is a schema that the catalog has.
type known struct {
	ref    schemawire.Ref
	id     int32
	guid   catalog.GUID
	parsed schema.Schema // nil unless the rule looks into payloads
	// admitted means that the subject of recordName holds the schema.
	admitted   bool
	recordName string
}

// repeats is the common case of check, for a record without headers.
func (p *part) repeats(data []byte) bool {
	return !p.rule.ID || p.hasPassed && len(data) >= len(p.passed) && [schemawire.IDFrameBytes]byte(data) == p.passed &&
		(p.matcher == nil || p.matcher.Validate(data[len(p.passed):]) == nil)
}

// check lets null pass, because a tombstone has no schema.
func (p *part) check(data []byte, headers []record.Header) error {
	if !p.rule.ID || data == nil {
		return nil
	}
	var header []byte
	for i := range headers {
		if headers[i].Key == p.header { // deserializers read the last one
			header = headers[i].Value
		}
	}
	ref, payload, err := schemawire.Split(data, header)
	if err != nil {
		return fmt.Errorf("the %s has no schema: %w", p.name, err)
	}
	if p.last == nil || p.last.ref != ref {
		p.last, err = p.find(ref)
		if err != nil {
			return err
		}
	}
	if err := p.checkSubject(p.last, payload); err != nil {
		return err
	}
	if header == nil && !p.rule.Strategy.UsesRecordName() {
		p.passed = [schemawire.IDFrameBytes]byte(data)
		p.hasPassed = true
		p.matcher = p.last.parsed
	}
	if !p.rule.Payload {
		return nil
	}
	if err := p.last.parsed.Validate(payload); err != nil {
		return fmt.Errorf("the %s does not match its schema, %s: %w", p.name, ref, err)
	}
	return nil
}

func (p *part) find(ref schemawire.Ref) (*known, error) {
	if k := p.seen[ref]; k != nil {
		return k, nil
	}
	id, found := ref.ID, true
	if ref.HasGUID {
		id, found = p.catalog.IDIn(p.context, ref.GUID)
	}
	version := p.catalog.AnyIn(p.context, id)
	if !found || version == nil {
		p.unknown = true
		return nil, fmt.Errorf("the %s's schema, %s, is not registered%s", p.name, ref, p.where())
	}
	k := &known{ref: ref, id: id, guid: version.GUID}
	if p.rule.Payload || p.rule.Strategy.UsesRecordName() {
		var err error
		k.parsed, err = p.catalog.Parse(p.schemas.Parse, version)
		if err != nil {
			return nil, fmt.Errorf("the %s's schema, %s, cannot be parsed", p.name, ref) // the cause may quote a subject that the producer may not read
		}
	}
	if p.last != nil || p.seen != nil { // a batch of one schema needs no map
		if p.seen == nil {
			p.seen = map[schemawire.Ref]*known{}
		}
		p.seen[ref] = k
	}
	return k, nil
}

// where completes the error for an unknown schema.
func (p *part) where() string {
	if p.context == catalog.DefaultContext {
		return ""
	}
	return " in the context " + p.context
}

func (p *part) checkSubject(k *known, payload []byte) (err error) {
	var recordName string
	if p.rule.Strategy.UsesRecordName() {
		recordName, err = k.parsed.RecordName(payload)
		if err != nil {
			return fmt.Errorf("the %s has no record name for %s: %w", p.name, p.rule.Strategy, err)
		}
	}
	if k.admitted && k.recordName == recordName {
		return nil
	}
	subject := catalog.Qualify(p.context, p.rule.Strategy.Subject(p.topic, p.isKey, recordName))
	// An alias may lead into another context, where the same ID is another schema's.
	held := p.catalog.Holding(p.catalog.Dealias(subject), k.id)
	if held == nil || catalog.ContextOf(held.Subject) != p.context && held.GUID != k.guid {
		p.unknown = true
		return fmt.Errorf("the %s's schema, %s, is not registered under the subject %s", p.name, k.ref, subject)
	}
	k.admitted = true
	k.recordName = recordName
	return nil
}

package schemas

// A schema file says nothing about who wrote a record. Avro data has no field names or tags, so another
// version of the schema may read it without an error and show its values under the wrong names.

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/registry/schema"
	"sluice/protocol/schemawire"
)

// TrustFile makes the codec read a part with its Local schema whatever schema a record names. It must not
// run at the same time as other methods.
func (c *Codec) TrustFile(part Part) { c.trusted[part] = true }

// RequireRegistry makes a failure of the registry an error, instead of reading Avro with a Local that may
// be another version. It must not run at the same time as other methods.
func (c *Codec) RequireRegistry() { c.needsRegistry = true }

// NamesSchema reports whether the part of a record has the ID of a schema, before it or in a header.
func (p Part) NamesSchema(r *kgo.Record) bool {
	_, _, framed := p.split(r)
	return framed
}

// decodeLocal decodes a part for which the codec has a Local. It prefers the registry's schema if the part
// names one.
func (c *Codec) decodeLocal(ctx context.Context, r *kgo.Record, part Part, l *Local) (Decoded, error) {
	data := *part.Of(r)
	ref, _, framed := part.split(r)
	var warning error
	// Avro data without an ID can begin with the bytes of one.
	if framed && !c.trusted[part] && (part.header(r) != nil || !l.readsWhole(data)) {
		if c.needsRegistry && l.Type() == schema.Avro {
			if decoded, err := c.decodeFramed(ctx, r, part); !errors.As(err, new(*RecordError)) {
				return decoded, err
			}
		} else if decoded, ok := c.tryWriter(ctx, r, part, ref); ok {
			return decoded, nil
		}
		if l.Type() == schema.Avro { // the other formats name or number their fields
			warning = fmt.Errorf("no registry has supplied the %s's schema with %s, and the schema file may be another version", part, ref)
		}
	}
	decoded, err := decode(l, data)
	if err != nil {
		return Decoded{}, &RecordError{fmt.Errorf("the payload does not match the schema file: %w", err)}
	}
	if l.lacksAllFields(data, decoded.JSON) {
		warning = fmt.Errorf("the %s has only fields that %s lacks, so %w", part, decoded.Message, ErrOtherMessage)
	}
	decoded.Warning = warning
	return decoded, nil
}

// tryWriter asks a registry that has failed no more, because each record would wait for it. The schemas
// that it has supplied stay in use.
func (c *Codec) tryWriter(ctx context.Context, r *kgo.Record, part Part, ref schemawire.Ref) (Decoded, bool) {
	if c.registryFailed.Load() {
		if _, cached := c.cache.get(c.nameIn(r.Topic, part, ref)); !cached {
			return Decoded{}, false
		}
	}
	decoded, err := c.decodeFramed(ctx, r, part)
	if err != nil && !errors.As(err, new(*RecordError)) && !errors.Is(err, ErrNotFramed) {
		c.registryFailed.Store(true)
	}
	return decoded, err == nil
}

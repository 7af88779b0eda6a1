// Package schemagate decides which records must wait until a mirror has copied the source's schemas again.
// It is deterministic.
//
// A producer registers a schema before it uses it. So a copy of the registry that begins after a record has
// been fetched brings that record's schema. The gate asks for one when a topic first uses an ID; the topic
// matters because each context of a registry has its own IDs.
package schemagate

import (
	"maps"

	"sluice/protocol/record"
	"sluice/protocol/schemawire"
)

const (
	// maxBatchBytes limits the decompressed size of a batch whose records are read.
	maxBatchBytes = 256 << 20
	// A key or value that only looks as if it had an ID, such as a small number, is remembered this long.
	rememberMs = 30_000
	// nextIDs is how many IDs after the highest one count as a new schema's even among such data.
	nextIDs = 100
	// maxUses limits the memory for GUIDs that no schema has. Forgetting one only costs a copy of the registry.
	maxUses = 100_000
)

// Side is the keys or the values of a topic, or the headers that name their schemas.
type Side struct {
	Topic        string
	Keys, Header bool
}

// Use is a schema's ID at the beginning of a key or value, or its ID or GUID in a header.
type Use struct {
	Side Side
	schemawire.Ref
}

// AddUses adds what looks like Confluent's wire format.
func AddUses(uses map[Use]bool, topic string, batches []byte) {
	var last [2]Use // spares the map most of the records
	add := func(side int, data, header []byte) {
		ref, _, err := schemawire.Split(data, header)
		u := Use{Side{topic, side == 0, header != nil}, ref}
		if err == nil && (ref.HasGUID || ref.ID > 0) && u != last[side] {
			uses[u] = true
			last[side] = u
		}
	}
	for b, rest, err := record.Split(batches); err == nil; b, rest, err = record.Split(rest) {
		if b.IsControl() {
			continue
		}
		for r, err := range b.Records(maxBatchBytes) {
			if err != nil { // the copy stays exact, so an unreadable batch is its consumers' concern
				break
			}
			add(0, r.Key, nil) // a consumer may ignore the headers
			add(1, r.Value, nil)
			for _, h := range r.Headers {
				switch h.Key {
				case schemawire.KeyHeader:
					add(0, nil, h.Value)
				case schemawire.ValueHeader:
					add(1, nil, h.Value)
				}
			}
		}
	}
}

// Gate remembers what the copies of the registry have shown.
type Gate struct {
	copied  map[Use]bool
	highest int32 // of the source's IDs
	// These hold the times until which a side has data without schemas, and one of the next IDs is no schema's.
	// Without them, each response with such data would cause a copy of the registry.
	unframed map[Side]int64
	refuted  map[Use]int64
}

// New returns a gate that knows no schema.
func New() *Gate {
	return &Gate{copied: map[Use]bool{}, unframed: map[Side]int64{}, refuted: map[Use]int64{}}
}

// Holds reports whether a record with an ID must wait for a copy of the registry.
func (g *Gate) Holds(u Use, nowMs int64) bool {
	switch {
	case g.copied[u]:
		return false
	case u.HasGUID:
		return true
	case g.isNext(u.ID):
		return nowMs >= g.refuted[u]
	}
	return nowMs >= g.unframed[u.Side]
}

func (g *Gate) isNext(id int32) bool { return id > g.highest && id-g.highest <= nextIDs }

// Copied takes the source's IDs after a copy that began when the asked uses had been fetched.
func (g *Gate) Copied(asked map[Use]bool, ids map[int32]bool, nowMs int64) {
	for id := range ids {
		g.highest = max(g.highest, id)
	}
	maps.DeleteFunc(g.refuted, func(_ Use, untilMs int64) bool { return nowMs >= untilMs })
	if len(g.copied) > maxUses {
		maps.DeleteFunc(g.copied, func(u Use, _ bool) bool { return u.HasGUID })
	}
	for u := range asked {
		switch {
		case u.HasGUID || ids[u.ID]: // no other data looks like a GUID's header, so the copy has brought its schema
			g.copied[u] = true
		case g.isNext(u.ID):
			g.refuted[u] = nowMs + rememberMs
		default:
			g.unframed[u.Side] = nowMs + rememberMs
		}
	}
}

// Present takes this cluster's schemas while the source's registry cannot be read. Otherwise a broker that starts
// during such an outage would hold records whose schemas it has.
func (g *Gate) Present(asked map[Use]bool, has func(schemawire.Ref) bool) {
	for u := range asked {
		if has(u.Ref) {
			g.copied[u] = true
		}
	}
}

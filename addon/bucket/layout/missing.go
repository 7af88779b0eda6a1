package layout

import (
	"context"
	"errors"
	"fmt"

	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/objstore"
)

// IsLoss reports whether an error says that an object is missing, damaged or archived, and not that the
// store has failed to respond.
func IsLoss(err error) bool {
	return errors.Is(err, objstore.ErrNotFound) || errors.Is(err, ErrDamaged) || errors.Is(err, objstore.ErrArchived)
}

// Missing returns those of a partition's segments that lack a readable object, or whose batches have the wrong
// size. It lists only the keys that begin like those of the segments, and probes each suspect, because a
// listing may lag.
func Missing(ctx context.Context, store objstore.Store, segments []*catalog.Segment) ([]*catalog.Segment, error) {
	if len(segments) == 0 {
		return nil, nil
	}
	prefix := ObjectKey(segments[0], "")
	for _, s := range segments[1:] {
		prefix = commonPrefix(prefix, ObjectKey(s, ""))
	}
	sizes := map[string]int64{}
	for o, err := range store.List(ctx, prefix) {
		if err != nil {
			return nil, fmt.Errorf("list %s: %w", store.URL(prefix), err)
		}
		if !o.Archived { // otherwise the probe tells whether it can be read
			sizes[o.Key] = o.Bytes
		}
	}
	var suspects []*catalog.Segment
	for _, s := range segments {
		size, listed := sizes[ObjectKey(s, LogSuffix)]
		mayBeCompressed := s.MetadataOffset == 0 // Kafka has uploaded it
		if listed && (size == int64(s.Bytes) || mayBeCompressed) && sizes[ObjectKey(s, IndexesSuffix)] > 0 && sizes[ObjectKey(s, ManifestSuffix)] > 0 {
			continue
		}
		suspects = append(suspects, s)
	}
	return Unreadable(ctx, store, suspects)
}

// Unreadable returns the segments whose Probe shows a loss.
func Unreadable(ctx context.Context, store objstore.Store, segments []*catalog.Segment) (lost []*catalog.Segment, _ error) {
	for _, s := range segments {
		switch err := Probe(ctx, store, s); {
		case IsLoss(err):
			lost = append(lost, s)
		case err != nil:
			return nil, err
		}
	}
	return lost, nil
}

func commonPrefix(a, b string) string {
	n := 0
	for n < min(len(a), len(b)) && a[n] == b[n] {
		n++
	}
	return a[:n]
}

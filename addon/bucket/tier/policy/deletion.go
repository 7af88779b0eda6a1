package policy

import (
	"slices"

	"sluice/addon/bucket/catalog"
)

// unknownUploaderMs is how long a broker leaves a segment alone whose uploader did not record its
// metadata offset, as Kafka does not. No broker that still serves is that far behind.
const unknownUploaderMs = 3600_000

// slowestBytesPerMs is the upload rate, including the read-back, below which an upload is late.
const slowestBytesPerMs = 512

// UploadTimeoutMs returns how long the upload of a segment may be silent. One that ends later than that after
// its StartedMs must ask the catalog again before it sends its manifest.
func (m Moment) UploadTimeoutMs(s *catalog.Segment) int64 {
	return m.TimeoutMs + int64(s.Bytes)/slowestBytesPerMs
}

// informed reports whether this broker knows all that the uploader of s knew about the cluster. If not,
// s may belong to a topic, a setting or a leader that it has yet to hear of.
func (m Moment) informed(s *catalog.Segment) bool {
	if s.MetadataOffset == 0 {
		return m.NowMs-m.AheadMs-s.StartedMs > unknownUploaderMs
	}
	return m.MetadataOffset >= s.MetadataOffset
}

// Erasable reports whether the objects of s can be deleted for good. Those of an abandoned upload wait
// until none of its requests can arrive any more.
func (m Moment) Erasable(s *catalog.Segment) bool {
	if s.Abandoned { // the uploader may have sent the manifest again just before
		return m.NowMs-s.StartedMs > 2*m.UploadTimeoutMs(s) && m.NowMs-s.AbandonedMs > 2*m.TimeoutMs
	}
	return s.State == catalog.Deleting
}

// Orphans returns the obsolete segments of a partition that the metadata lacks.
func (m Moment) Orphans(p *catalog.Partition) []*catalog.Segment {
	return m.selected(p.All(), func(*catalog.Segment) bool { return true })
}

// Obsolete returns the segments whose records have been deleted. Package grace says when their deletion begins.
//
// That a segment is unfinished is no evidence: the catalog may have lost the record that finished it, and
// a restore may finish it at any time.
func (v *View) Obsolete() []*catalog.Segment {
	if !v.Log.Tiered && v.DeleteOnDisable {
		return v.Orphans(v.Remote)
	}
	// Any other copy has only records that the log serves.
	candidates := slices.Concat(v.Remote.CopiesBefore(v.LogStartOffset), v.Remote.Changing)
	for s := range v.Diverging() {
		if s.StartOffset >= v.LogStartOffset {
			candidates = append(candidates, s)
		}
	}
	slices.SortFunc(candidates, catalog.ByStart)
	return v.selected(candidates, func(s *catalog.Segment) bool {
		if s.EndOffset <= v.LogStartOffset {
			return true
		}
		// The log start offset may never reach a copy of records that an unclean election replaced.
		return v.expired(s.NewestMs(), s.StartedMs, s.EndOffset) && v.ValidTo(s) <= max(s.StartOffset, v.LogStartOffset)
	})
}

func (m Moment) selected(candidates []*catalog.Segment, obsolete func(*catalog.Segment) bool) (segments []*catalog.Segment) {
	for _, s := range candidates {
		if s.State < catalog.Deleting && m.informed(s) && obsolete(s) {
			segments = append(segments, s)
		}
	}
	return segments
}

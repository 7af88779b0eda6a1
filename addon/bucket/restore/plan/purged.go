package plan

import (
	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/restore/logplan"
)

// reportUndonePurges warns if a partition has had a leader without the store's last records, and its
// log start offset has moved since their upload. A purge may then have been meant for those records too.
// It asks for no consent, because nothing tells that from an expiry, after which they are wanted.
func (p *Plan) reportUndonePurges(t *backup.Recoverable) {
	for _, part := range p.Partitions[t.ID] {
		// The leader epoch of any record in the log shows whether the store continues it.
		if l := part.Best.Log; !p.Intact[part.Head] && part.Relation == logplan.Behind && part.Led() && l.StartOffset == l.EndOffset {
			p.reportUndonePurge(part.Head, l.StartOffset)
		}
	}
	if p.exists(t) { // its logs are newer than the state
		return
	}
	for index, end := range p.Store.State.Ends[t.ID] {
		h := t.Heads[int32(index)]
		// With the same leader epoch, the state is only older than the last upload.
		if h != nil && len(h.Epochs) > 0 && end.Offset < h.EndOffset && end.LeaderEpoch > int32(h.Epochs[len(h.Epochs)-1].Epoch) {
			p.reportUndonePurge(h, t.StartOffsets[h.Index])
		}
	}
}

func (p *Plan) reportUndonePurge(h *backup.Head, logStartOffset int64) {
	startAtUpload := h.StartOffset
	if len(h.Epochs) > 0 { // a tiered head's own start follows later deletions
		startAtUpload = h.Epochs[0].StartOffset
	}
	if startAtUpload < logStartOffset {
		p.Report.Note("%s gets back its lost records up to offset %d. If you have purged it since their loss, purge it again", h.Name(), h.EndOffset-1)
	}
}

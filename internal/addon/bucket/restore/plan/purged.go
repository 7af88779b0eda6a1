package plan

import (
	"fmt"

	"sluice/internal/addon/bucket/backup"
	"sluice/internal/addon/bucket/restore/logplan"
)

// reportUndonePurges asks for consent if a partition has had a leader without the store's last
// records, and its log start offset has moved since their upload. A purge may then have been meant for
// those records too, or have deleted the ones that replaced them. Nothing tells that from an expiry,
// after which they are wanted, because a log forgets the leader epochs of its deleted records.
func (p *Plan) reportUndonePurges(t *backup.Recoverable) {
	for _, part := range p.Partitions[t.ID] {
		// The leader epoch of any record in the log shows whether the store continues it.
		if l := part.Best.Log; !p.Intact[part.Head] && part.Relation == logplan.Behind && part.Led() && l.StartOffset == l.EndOffset {
			p.reportUndonePurge(part.Head, l.StartOffset, "to keep them out, first write a record to the partition")
		}
	}
	if p.exists(t) { // its logs are newer than the state
		return
	}
	for index, end := range p.Store.State.Ends[t.ID] {
		h := t.Heads[int32(index)]
		// With the same leader epoch, the state is only older than the last upload.
		if h != nil && len(h.Epochs) > 0 && end.Offset < h.EndOffset && end.LeaderEpoch > int32(h.Epochs[len(h.Epochs)-1].Epoch) {
			p.reportUndonePurge(h, t.StartOffsets[h.Index], "you can purge the partition again")
		}
	}
}

func (p *Plan) reportUndonePurge(h *backup.Head, logStartOffset int64, advice string) {
	startAtUpload := h.StartOffset
	if len(h.Epochs) > 0 { // a tiered head's own start follows later deletions
		startAtUpload = h.Epochs[0].StartOffset
	}
	if startAtUpload < logStartOffset {
		p.Report.Harm(fmt.Sprintf("%s: the effect of a purge, if one has followed the loss of its records up to offset %d, which come back; %s",
			h.Name(), h.EndOffset-1, advice))
	}
}

package backup

// Segments that a lifecycle rule has archived. They stay in their logs, because the store can make them
// readable again.

import (
	"context"

	"sluice/addon/bucket/layout"
	"sluice/addon/bucket/objstore"
)

func (s *Survey) noteArchived(o objstore.Object) {
	if !o.Archived {
		return
	}
	if s.archived == nil {
		s.archived = map[string]objstore.Object{}
	}
	s.archived[o.Key] = o
}

// reportArchived names each partition that has records in an object which cannot be read now.
func (s *Survey) reportArchived(ctx context.Context, store objstore.Store, heads []*Head) error {
	if len(s.archived) == 0 {
		return nil
	}
	unreadable := make([][]string, len(heads))
	err := each(ctx, len(heads), func(ctx context.Context, i int) error {
		for _, c := range heads[i].Segments {
			for _, suffix := range []string{layout.LogSuffix, layout.IndexesSuffix} {
				o, archived := s.archived[layout.ObjectKey(c, suffix)]
				if !archived || c.EndOffset <= heads[i].StartOffset {
					continue
				}
				readable, err := objstore.Readable(ctx, store, o)
				if err != nil {
					return err
				}
				if !readable {
					unreadable[i] = append(unreadable[i], o.Key)
				}
			}
		}
		return nil
	})
	for i, keys := range unreadable {
		if len(keys) > 0 {
			loss := heads[i].Loss("consumers stop at an archived object until you move it to a readable storage class; the partition has %d, such as %s",
				len(keys), store.URL(keys[0]))
			s.Losses = append(s.Losses, loss.AsDamage())
		}
	}
	return err
}

package backup

// The list of a store's states, from which an operator chooses a time.

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"sluice/addon/bucket/objstore"
	"sluice/addon/bucket/term"
	"sluice/protocol/uuid"
)

// Summary describes a stored state.
type Summary struct {
	Entry
	ClusterID  string `json:"clusterId,omitempty"`
	Term       int64  `json:"term,omitempty" doc:"Orders the states of different clusters. Earlier releases store none."`
	Topics     int    `json:"topics"`
	Groups     int    `json:"groups"`
	Offsets    int64  `json:"offsets" doc:"The offsets that the store had then, over all partitions."`
	Damaged    bool   `json:"damaged,omitempty" doc:"It cannot be read."`
	Unfinished bool   `json:"unfinished,omitempty" doc:"The restore of its cluster has not finished, so it may lack any part."`
	Misdated   bool   `json:"misdated,omitempty" doc:"Its uploader's clock contradicts the order of the states, so taken is an estimate."`
	Lost       bool   `json:"lost,omitempty" doc:"It has groups or schemas that the cluster had lost."`

	reading reading
}

// ListStates describes every state of a store, the newest first. It reads them all.
func ListStates(ctx context.Context, store objstore.Store) ([]Summary, error) {
	newest, err := term.Newest(ctx, store)
	if err != nil {
		return nil, err
	}
	entries, err := listStates(ctx, store, newest.Generation)
	if err != nil {
		return nil, err
	}
	marks, err := readMarks(ctx, store)
	if err != nil {
		return nil, err
	}
	summaries := make([]Summary, len(entries))
	err = each(ctx, len(entries), func(ctx context.Context, i int) error {
		e := entries[i]
		summaries[i] = Summary{Entry: e, Damaged: true, Unfinished: marks[e.Generation] == Restoring}
		state, err := ReadState(ctx, store, e.Key)
		if err == nil {
			summaries[i].describe(state)
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	setDates(summaries)
	// A cluster that has taken the store back has states from before and after those of another.
	if !slices.ContainsFunc(summaries, func(s Summary) bool { return s.Term == 0 }) {
		slices.SortStableFunc(summaries, func(a, b Summary) int { return cmp.Compare(b.Term, a.Term) })
	}
	return summaries, nil
}

func (s *Summary) describe(state *State) {
	s.Damaged = false
	s.ClusterID, s.Term, s.Topics, s.Groups, s.Lost = state.ClusterID, state.Term, len(state.Topics), len(state.Groups), state.Lost != nil
	s.reading = reading{state.DateMs(), state.RunMs}
	for _, t := range state.Topics {
		s.Offsets += t.offsets()
	}
}

func setDates(summaries []Summary) {
	generations := map[uuid.UUID][]*Summary{}
	for i := range slices.Backward(summaries) {
		if s := &summaries[i]; !s.Damaged {
			generations[s.Generation] = append(generations[s.Generation], s)
		}
	}
	for _, states := range generations {
		readings := make([]reading, len(states))
		for i, s := range states {
			readings[i] = s.reading
		}
		for i, dateMs := range dates(readings) {
			states[i].Taken = time.UnixMilli(dateMs).UTC()
			states[i].Misdated = dateMs != readings[i].clockMs
		}
	}
}

// stateAt returns the key of the newest whole state that is no later than a time.
func stateAt(summaries []Summary, at time.Time) (string, error) {
	usable := slices.DeleteFunc(slices.Clone(summaries), func(s Summary) bool { return s.Damaged || s.Unfinished })
	if len(usable) == 0 {
		return "", fmt.Errorf("the store has no state of %s, or of any other time", at.UTC().Format(time.RFC3339))
	}
	if i := slices.IndexFunc(usable, func(s Summary) bool { return !s.Taken.After(at) }); i >= 0 {
		return usable[i].Key, nil
	}
	return "", fmt.Errorf("the store has no state of %s or earlier: its oldest is of %s", at.UTC().Format(time.RFC3339),
		usable[len(usable)-1].Taken.Format(time.RFC3339Nano))
}

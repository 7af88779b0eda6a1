package backup

// What a repair needs to know about a cluster whose metadata is older than the store.

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"sluice/addon/bucket/objstore"
	"sluice/protocol/uuid"
)

const maxRepairBytes = 4 << 10

// Repair is the record of a repair that brings a newer state to a cluster. It is stored before the cluster
// takes the store over. From then on the cluster uploads states of its own, and without the record the next
// attempt would take what is still missing for deleted.
type Repair struct {
	State string `json:"state"` // the key of the newer state
	Term  int64  `json:"term"`  // the cluster's last before the repair
}

func repairKey(generation uuid.UUID) string { return prefixOf(generation) + "repairing" }

// Put stores the record.
func (r Repair) Put(ctx context.Context, store objstore.Store, generation uuid.UUID) error {
	content, _ := json.Marshal(r) // cannot fail for these types
	return objstore.PutBytes(ctx, store, repairKey(generation), append(content, '\n'))
}

// ReadRepair returns the record of a generation's unfinished repair, or nil.
func ReadRepair(ctx context.Context, store objstore.Store, generation uuid.UUID) (*Repair, error) {
	content, err := objstore.ReadAll(ctx, store, repairKey(generation), maxRepairBytes)
	if errors.Is(err, objstore.ErrNotFound) {
		return nil, nil
	}
	var r Repair
	if err == nil {
		err = json.NewDecoder(bytes.NewReader(content)).Decode(&r)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", store.URL(repairKey(generation)), err)
	}
	return &r, nil
}

// EndRepair deletes the record, if there is one.
func EndRepair(ctx context.Context, store objstore.Store, generation uuid.UUID) error {
	if exists, err := Exists(ctx, store, repairKey(generation)); !exists || err != nil {
		return err
	}
	return store.Delete(ctx, repairKey(generation))
}

// StateOfTerm returns a generation's newest state from a term or an earlier one. It is empty if there is none.
func StateOfTerm(ctx context.Context, store objstore.Store, generation uuid.UUID, term int64) (*State, error) {
	entries, err := list(ctx, store, prefixOf(generation), stateSuffix)
	if err != nil {
		return nil, err
	}
	for _, e := range entries {
		switch state, err := ReadState(ctx, store, e.Key); {
		case err == nil && state.Term > 0 && state.Term <= term:
			return state, nil
		case err != nil && !permanent(err):
			return nil, err
		}
	}
	return &State{}, nil
}

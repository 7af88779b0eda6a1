package term

// An idle writer begins no term for minutes, so terms do not show that it is alive. Some of its brokers
// therefore overwrite an object each. A reader can only see that one has changed: it holds no time.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"sluice/addon/bucket/objstore"
	"sluice/protocol/uuid"
)

// HeartbeatPrefix starts the keys of the heartbeats. The node ID follows.
const HeartbeatPrefix = "sluice-heartbeats/"

// Heartbeat says that a broker of the store's writer is running.
type Heartbeat struct {
	Generation uuid.UUID `json:"generation"` // as in Term
	PeriodMs   int64     `json:"periodMs"`   // the pause before the broker's next one
	Token      uuid.UUID `json:"token"`      // random, so that each differs from the last
	// Term is the number of the cluster's claim. Release 0.5 does not store it.
	Term int64 `json:"term,omitempty"`
	// Incarnation is that of the broker's registration. Release 0.9 does not store it.
	Incarnation uuid.UUID `json:"incarnation,omitzero"`
}

// HeartbeatKey returns the key of a broker's heartbeat.
func HeartbeatKey(nodeID int32) string { return fmt.Sprint(HeartbeatPrefix, nodeID) }

// PutHeartbeat replaces a broker's heartbeat.
func PutHeartbeat(ctx context.Context, store objstore.Store, nodeID int32, h Heartbeat) error {
	key := HeartbeatKey(nodeID)
	content, _ := json.Marshal(h) // cannot fail for these types
	if err := objstore.PutBytes(ctx, store, key, append(content, '\n')); err != nil {
		return fmt.Errorf("%s: %w", store.URL(key), err)
	}
	return nil
}

// Heartbeats returns the stored heartbeats by key. It leaves out a damaged one, which a running broker
// replaces.
func Heartbeats(ctx context.Context, store objstore.Store) (map[string]Heartbeat, error) {
	all := map[string]Heartbeat{}
	for o, err := range store.List(ctx, HeartbeatPrefix) {
		if err != nil {
			return nil, fmt.Errorf("list %s: %w", store.URL(HeartbeatPrefix), err)
		}
		content, err := objstore.ReadAll(ctx, store, o.Key, maxBytes)
		if err != nil && !errors.Is(err, objstore.ErrNotFound) && !errors.Is(err, objstore.ErrTooLarge) {
			return nil, fmt.Errorf("%s: %w", store.URL(o.Key), err)
		}
		var h Heartbeat
		if json.Unmarshal(content, &h) == nil {
			all[o.Key] = h
		}
	}
	return all, nil
}

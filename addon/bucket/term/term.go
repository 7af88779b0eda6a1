// Package term gives an object store one writer and one history.
//
// The problem: a cluster ID does not identify a writer. A clone, a cold backup and a successor may all
// have it, and each would delete objects that another still needs.
//
// The store therefore holds a sequence of terms, and a cluster may write only while the newest term is
// the one in its own metadata. The writer begins a new term when a broker starts and soon after it has
// changed the store, so any earlier copy of its disks is left with a term that has ended.
//
// A term begins in two steps:
//
//  1. The cluster commits a Claim with a random token to its metadata. That comes first, or a crash
//     would leave the store with a term that the cluster does not recognize.
//  2. One of its brokers creates the object with the term's number. The store lets only one cluster do so.
//
// A broker that finds step 2 missing completes it. The functions are safe for concurrent use.
package term

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"sluice/addon/bucket/objstore"
	"sluice/protocol/uuid"
)

const (
	// Prefix starts the keys of the terms.
	Prefix = "sluice-terms/"
	// kept is how many terms stay in the store. A listing that overlaps a new term then still finds one.
	kept     = 3
	maxBytes = 4 << 10
)

// ID identifies a term. The zero value stands for a store without one.
type ID struct {
	Number int64     `json:"number"`
	Token  uuid.UUID `json:"token"`
}

// Term is a period in which one cluster writes to the store.
type Term struct {
	ID
	ClusterID  string    `json:"clusterId"`
	Generation uuid.UUID `json:"generation"` // the ID of the cluster's __remote_log_metadata
	BeganMs    int64     `json:"beganMs"`
	// SinceMs is when the first of the generation's consecutive terms began.
	SinceMs int64 `json:"sinceMs"`
	// History is the key of the fork at which the cluster's history left another's, or "".
	History string `json:"history,omitempty"`
	// Held means that the cluster deletes no segment, because the operator has yet to confirm its restore.
	Held bool `json:"held,omitempty"`
	// HeartbeatMs is the period of the cluster's heartbeats when the term began. An earlier release has none.
	HeartbeatMs int64 `json:"heartbeatMs,omitempty"`
}

// Claim is what a cluster's metadata says about the store. The zero value is that of a cluster that has
// never written there.
type Claim struct {
	Term
	// After was the store's newest term when the cluster made the claim.
	After ID `json:"after"`
}

// ParseClaim reads the result of String. Any other text gives the zero value, which allows nothing.
func ParseClaim(text string) (c Claim) {
	if json.Unmarshal([]byte(text), &c) != nil {
		return Claim{}
	}
	return c
}

func (c Claim) String() string {
	text, _ := json.Marshal(c) // cannot fail for these types
	return string(text)
}

// Current reports whether the claim's term is the store's newest.
func (c Claim) Current(newest Term) bool { return c.Number > 0 && c.ID == newest.ID }

// Pending reports whether the claim's term can begin, and has yet to.
func (c Claim) Pending(newest Term) bool { return c.Number > 0 && c.After == newest.ID }

func keyOf(number int64) string { return fmt.Sprintf("%s%020d", Prefix, number) }

// numbers lists the stored terms in ascending order.
func numbers(ctx context.Context, store objstore.Store) (all []int64, _ error) {
	for o, err := range store.List(ctx, Prefix) {
		if err != nil {
			return nil, fmt.Errorf("list %s: %w", store.URL(Prefix), err)
		}
		if n, err := strconv.ParseInt(strings.TrimPrefix(o.Key, Prefix), 10, 63); err == nil && n > 0 && o.Key == keyOf(n) {
			all = append(all, n)
		}
	}
	slices.Sort(all)
	return all, nil
}

// Newest returns the store's newest term, or the zero value. A damaged one has only its number, so it
// is no cluster's.
func Newest(ctx context.Context, store objstore.Store) (Term, error) {
	all, err := numbers(ctx, store)
	if err != nil || len(all) == 0 {
		return Term{}, err
	}
	number := all[len(all)-1]
	content, err := objstore.ReadAll(ctx, store, keyOf(number), maxBytes)
	if err != nil && !errors.Is(err, objstore.ErrTooLarge) {
		return Term{}, fmt.Errorf("%s: %w", store.URL(keyOf(number)), err)
	}
	var t Term
	if json.Unmarshal(content, &t) != nil || t.Number != number {
		t = Term{Number: number}
	}
	return t, nil
}

// Begin stores a term, unless its number is taken, and deletes old ones. Only Newest tells whether the
// term has begun: the number may also be one that has already been deleted.
func Begin(ctx context.Context, store objstore.Store, t Term) error {
	content, _ := json.Marshal(t) // cannot fail for these types
	err := store.Create(ctx, keyOf(t.Number), append(content, '\n'))
	if errors.Is(err, objstore.ErrExists) {
		return nil
	}
	if err != nil {
		return fmt.Errorf("%s: %w", store.URL(keyOf(t.Number)), err)
	}
	all, _ := numbers(ctx, store) // the next term deletes what this one leaves
	for _, n := range all[:max(len(all)-kept, 0)] {
		_ = store.Delete(ctx, keyOf(n))
	}
	return nil
}

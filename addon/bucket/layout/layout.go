// Package layout reads and writes remote segments in the layout of Aiven's tiered storage plugin, and
// marks a store as one cluster's. docs/reference/formats/tiered.md describes the objects.
//
// A segment's manifest is written last and deleted first, so a segment that has one is complete, unless a
// request has arrived after the segment's deletion.
// Every error of a stored object is an *ObjectError. The functions are safe for concurrent use.
package layout

import (
	"context"
	"errors"
	"fmt"
	"path"
	"strings"

	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/objstore"
	"sluice/protocol/uuid"
)

// The suffixes of a segment's objects.
const (
	LogSuffix      = ".log"
	IndexesSuffix  = ".indexes"
	ManifestSuffix = ".rsm-manifest"
)

// TopicPrefix returns the start of the keys of a topic's objects.
func TopicPrefix(topic string, id uuid.UUID) string { return topic + "-" + id.String() + "/" }

// ObjectKey returns the key of one of a segment's objects.
func ObjectKey(s *catalog.Segment, suffix string) string {
	return Name{TopicPrefix(s.Topic, s.TopicID), s.Index, s.StartOffset, s.ID}.Key(suffix)
}

// Name is what an ObjectKey says about its segment.
type Name struct {
	TopicPrefix string
	Index       int32
	StartOffset int64
	ID          uuid.UUID
}

// TopicOf returns the name in a TopicPrefix.
func TopicOf(prefix string) string {
	return prefix[:max(len(prefix)-len(TopicPrefix("", uuid.Zero)), 0)]
}

// Key returns the key of one of the segment's objects.
func (n Name) Key(suffix string) string {
	return fmt.Sprintf("%s%d/%020d-%s%s", n.TopicPrefix, n.Index, n.StartOffset, n.ID, suffix)
}

// ParseKey reads an ObjectKey.
func ParseKey(key string) (n Name, suffix string, ok bool) {
	topic, rest, _ := strings.Cut(key, "/")
	suffix = path.Ext(rest)
	var id string
	_, err := fmt.Sscanf(strings.TrimSuffix(rest, suffix), "%d/%d-%s", &n.Index, &n.StartOffset, &id)
	if err == nil {
		n.ID, err = uuid.Parse(id)
	}
	n.TopicPrefix = topic + "/"
	return n, suffix, err == nil
}

// ErrDamaged is the cause of an *ObjectError whose object has the wrong content.
var ErrDamaged = errors.New("damaged")

// ObjectError is a failure to read, write or delete an object.
type ObjectError struct {
	URL string
	Err error
}

func (e *ObjectError) Error() string { return e.URL + ": " + e.Err.Error() }

// Unwrap gives the cause.
func (e *ObjectError) Unwrap() error { return e.Err }

func objectError(store objstore.Store, key string, err error) error {
	if err == nil {
		return nil
	}
	return &ObjectError{URL: store.URL(key), Err: err}
}

func damagedf(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrDamaged, fmt.Sprintf(format, args...))
}

// Delete removes a segment's objects, or those that exist.
func Delete(ctx context.Context, store objstore.Store, s *catalog.Segment) error {
	for _, suffix := range []string{ManifestSuffix, IndexesSuffix, LogSuffix} {
		key := ObjectKey(s, suffix)
		if err := store.Delete(ctx, key); err != nil {
			return objectError(store, key, err)
		}
	}
	return nil
}

// OwnerKey is the object that holds the id of the cluster that may write to the store.
const OwnerKey = "sluice-owner"

const maxOwnerBytes = 1 << 10

// ForeignError means that another cluster owns the store.
type ForeignError struct {
	URL, Owner, ClusterID string
	Replaced              bool // this cluster has written to the store before
}

func (e *ForeignError) Error() string {
	if e.Replaced {
		return fmt.Sprintf("%s says that the tiered storage now belongs to cluster %q, so this cluster no longer writes there: correct the URL or stop "+
			"this cluster or, to continue with this one, stop the other and run `sluice recover`", e.URL, e.Owner)
	}
	return fmt.Sprintf("%s says that the tiered storage belongs to cluster %q, so cluster %s writes nothing there: "+
		"choose another prefix or, if that cluster is gone for good, run `sluice recover`", e.URL, e.Owner, e.ClusterID)
}

// Owner returns the id of the cluster that owns the store. Without one, the error wraps
// objstore.ErrNotFound.
func Owner(ctx context.Context, store objstore.Store) (string, error) {
	content, err := objstore.ReadAll(ctx, store, OwnerKey, maxOwnerBytes)
	return strings.TrimSpace(string(content)), objectError(store, OwnerKey, err)
}

// CheckOwner returns nil if the cluster owns the store, and a *ForeignError if another does.
func CheckOwner(ctx context.Context, store objstore.Store, clusterID string) error {
	owner, err := Owner(ctx, store)
	if err == nil && owner != clusterID {
		return &ForeignError{URL: store.URL(OwnerKey), Owner: owner, ClusterID: clusterID}
	}
	return err
}

// TakeOver is Claim, but also takes a store that belongs to previous, which can then neither upload nor
// delete.
func TakeOver(ctx context.Context, store objstore.Store, previous, clusterID string) error {
	// Unlike a replacement, these steps are safe for brokers that start together on a directory.
	switch owner, err := Owner(ctx, store); {
	case err != nil && !errors.Is(err, objstore.ErrNotFound):
		return err
	case err == nil && owner == previous:
		if err := store.Delete(ctx, OwnerKey); err != nil {
			return objectError(store, OwnerKey, err)
		}
	}
	return Claim(ctx, store, clusterID)
}

// Claim is CheckOwner, but first makes the cluster the owner of a store that has none.
func Claim(ctx context.Context, store objstore.Store, clusterID string) error {
	if err := CheckOwner(ctx, store, clusterID); !errors.Is(err, objstore.ErrNotFound) {
		return err
	}
	if err := store.Create(ctx, OwnerKey, []byte(clusterID+"\n")); err != nil && !errors.Is(err, objstore.ErrExists) {
		return objectError(store, OwnerKey, err)
	}
	return CheckOwner(ctx, store, clusterID)
}

package backup

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"sluice/addon/bucket/logcopy"
	"sluice/addon/bucket/objstore"
	"sluice/protocol/uuid"
)

// The objects are PREFIX/sluice-state/GENERATION/TIME.KIND. A generation is the ID of the cluster's
// __remote_log_metadata. Unlike the cluster ID, it is new after the loss of all disks, so an empty
// successor can never overwrite or prune the states that it is about to be restored from.
const (
	keyPrefix     = "sluice-state/"
	stateSuffix   = ".state.json.gz"
	schemasSuffix = ".schemas.json.gz"
	forkSuffix    = ".fork.json.gz"
	timeLayout    = "20060102T150405.000Z"

	formatVersion = 1
	// Kept is how many of a generation's newest states stay in the store. Older ones are thinned.
	Kept = 24
	// maxObjectBytes limits a state, compressed or not.
	maxObjectBytes = 1 << 30
)

// State is a cluster's state at one moment, without its records.
type State struct {
	Version   int     `json:"version"`
	ClusterID string  `json:"clusterId"`
	Topics    []Topic `json:"topics"`
	// Term is the one in which the state was uploaded, and TakenMs its sequence number in the generation: the
	// uploader's time, unless an earlier state has a higher one. Earlier releases store no term.
	Term    int64 `json:"term,omitempty"`
	TakenMs int64 `json:"takenMs"`
	// MetadataOffset is the last one of the metadata log that the state has. Earlier releases store none.
	MetadataOffset int64 `json:"metadataOffset,omitempty"`
	// ClockMs is the uploader's time if that is not TakenMs.
	ClockMs int64 `json:"clockMs,omitempty"`
	// RunMs is at most how long the cluster had run since the generation's first state, by monotonic clocks.
	RunMs int64 `json:"runMs,omitempty"`
	// Ends has where the partitions of each topic ended after the groups were read, by topic ID. That includes
	// the internal topics of the groups and schemas. It is nil in a state of an earlier release.
	Ends map[uuid.UUID][]LogEnd `json:"ends,omitzero"`
	// Strays has the sorted layout.TopicPrefix of each topic that may have had segments in the store, and that is not
	// among the tiered Topics. It is nil if that is unknown.
	Strays []string `json:"strays,omitzero"`
	// Lost is nil unless the state has groups or schemas that the cluster has lost.
	Lost *Lost `json:"lost,omitempty"`
	// CompleteMs is the time of the last state in which no copy was behind, if one is in this state.
	CompleteMs int64 `json:"completeMs,omitempty"`
	// History is that of the cluster's term.
	History string `json:"history,omitempty"`
	// Defaults has the values that topics inherit for the configs that decide how long a record is kept. A
	// state of an earlier release has none.
	Defaults map[string]string `json:"defaults,omitempty"`
	// BuiltInRetention means that nobody has set the retention.ms in Defaults, which counts from a record's write.
	BuiltInRetention bool `json:"builtInRetention,omitempty"`
	// Deleted lists the topics that an earlier state can bring back, the latest last.
	Deleted []Deletion `json:"deleted,omitempty"`
	// Records are metadata records: SCRAM credentials, ACLs, quotas, and the configs that belong to no
	// topic and no single broker.
	Records        [][]byte `json:"records"`
	NextProducerID int64    `json:"nextProducerId"`
	Groups         []Group  `json:"groups"`
	// Schemas is the key of the object with the live records of _schemas, or "".
	Schemas string `json:"schemas,omitempty"`
	// SchemasAt identifies their content.
	SchemasAt SchemasVersion `json:"schemasAt,omitzero"`
	// Omitted says what the cluster had and the state lacks.
	Omitted []string `json:"omitted,omitempty"`
}

// LogEnd is a partition's high watermark, and the leader epoch in which it was read. A log has lost records
// if that epoch now ends at a lower offset.
type LogEnd struct {
	Offset      int64 `json:"offset,omitempty"`
	LeaderEpoch int32 `json:"leaderEpoch,omitempty"`
}

// Lost describes the parts of a state that come from earlier ones, because an internal topic has lost their
// records. Each stays until the cluster has it again, or a repair gives it up.
type Lost struct {
	Groups []LostGroup `json:"groups,omitempty"` // sorted by name
	// Ends are those of the last state in which no group was lost.
	Ends map[uuid.UUID][]LogEnd `json:"ends,omitempty"`
	// Schemas is the key of the schemas from before the loss, or "". The records of _schemas from the offset
	// SchemasFrom on are newer than those.
	Schemas     string `json:"schemas,omitempty"`
	SchemasFrom int64  `json:"schemasFrom,omitempty"`
}

// LostGroup is a group that lacks some of its offsets, or has lower ones.
type LostGroup struct {
	Name string `json:"name"`
	// Exists means that the cluster had offsets of the group. If it then has none, they were deleted on purpose.
	Exists bool `json:"exists,omitempty"`
}

// HasGroup reports whether a group is lost. l may be nil.
func (l *Lost) HasGroup(name string) bool {
	if l == nil {
		return false
	}
	_, found := slices.BinarySearchFunc(l.Groups, name, func(g LostGroup, name string) int { return cmp.Compare(g.Name, name) })
	return found
}

// LostGroups returns the groups that the cluster had lost.
func (s *State) LostGroups() []LostGroup { return cmp.Or(s.Lost, &Lost{}).Groups }

// EndsOfGroups returns the ends at which the state's lost groups had their offsets, or else its own.
func (s *State) EndsOfGroups() map[uuid.UUID][]LogEnd {
	if len(s.LostGroups()) > 0 {
		return s.Lost.Ends
	}
	return s.Ends
}

// DateMs returns when the state was taken, by its uploader's clock.
func (s *State) DateMs() int64 { return cmp.Or(s.ClockMs, s.TakenMs) }

// SchemasVersion is the ID and the end offset of _schemas.
type SchemasVersion struct {
	Topic uuid.UUID `json:"topic"`
	End   int64     `json:"end"`
}

// LastCompleteMs returns when the store last had all of the cluster, as of this state.
func (s *State) LastCompleteMs() int64 { return cmp.Or(s.CompleteMs, s.DateMs()) }

// Same reports whether two states differ in nothing but their stamps and ends. The earlier ends are as good,
// since the groups were the same at them.
func (s State) Same(other State) bool {
	s.Version = other.Version
	s.MetadataOffset = other.MetadataOffset
	s.Term, s.TakenMs, s.ClockMs, s.RunMs = other.Term, other.TakenMs, other.ClockMs, other.RunMs
	if s.Ends != nil && other.Ends != nil {
		s.Ends, other.Ends = nil, nil
	}
	one, _ := json.Marshal(s) // cannot fail for these types
	two, _ := json.Marshal(other)
	return bytes.Equal(one, two)
}

// Topic describes a topic.
type Topic struct {
	Name        string            `json:"name"`
	ID          uuid.UUID         `json:"id"`
	Partitions  int32             `json:"partitions"`
	Replicas    int16             `json:"replicas"`
	LeaderEpoch int32             `json:"leaderEpoch"` // the highest of its partitions
	Configs     map[string]string `json:"configs,omitempty"`
	// StartOffsets has the log start offsets of a tiered topic, where they are known and above 0.
	StartOffsets map[int32]int64 `json:"startOffsets,omitempty"`
	// UploadedEnds has the offsets at which its remote segments end, likewise.
	UploadedEnds map[int32]int64 `json:"uploadedEnds,omitempty"`
	// Copies has an entry for each partition of a topic that is backed up without being tiered.
	Copies []logcopy.Copy `json:"copies,omitempty"`
}

// Group holds a group's committed offsets or, for a share group, its start offsets.
type Group struct {
	Name    string   `json:"name"`
	Share   bool     `json:"share,omitempty"`
	Offsets []Offset `json:"offsets"`
}

// Offset is a group's position in a partition.
type Offset struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`
	Metadata  string `json:"metadata,omitempty"`
}

// Compare orders offsets by topic and partition.
func (o Offset) Compare(other Offset) int {
	return cmp.Or(cmp.Compare(o.Topic, other.Topic), cmp.Compare(o.Partition, other.Partition))
}

// SchemaRecord is a record of _schemas.
type SchemaRecord struct {
	Key   []byte `json:"key"`
	Value []byte `json:"value"`
}

// Equal reports whether two records have the same key and value.
func (r SchemaRecord) Equal(other SchemaRecord) bool {
	return bytes.Equal(r.Key, other.Key) && bytes.Equal(r.Value, other.Value)
}

// Entry names a stored state.
type Entry struct {
	Key        string    `json:"key"`
	Generation uuid.UUID `json:"-"`
	Taken      time.Time `json:"taken"`
}

func prefixOf(generation uuid.UUID) string { return keyPrefix + generation.String() + "/" }

func keyOf(generation uuid.UUID, takenMs int64, suffix string) string {
	return prefixOf(generation) + time.UnixMilli(takenMs).UTC().Format(timeLayout) + suffix
}

// StateKey returns the key of a generation's state.
func StateKey(generation uuid.UUID, takenMs int64) string {
	return keyOf(generation, takenMs, stateSuffix)
}

// PutState stores a state.
func PutState(ctx context.Context, store objstore.Store, generation uuid.UUID, s State) error {
	s.Version = formatVersion
	return put(ctx, store, StateKey(generation, s.TakenMs), s)
}

// PutSchemas stores the schemas, which rarely change, apart from the states that refer to them.
func PutSchemas(ctx context.Context, store objstore.Store, generation uuid.UUID, takenMs int64, records []SchemaRecord) (key string, err error) {
	key = keyOf(generation, takenMs, schemasSuffix)
	return key, put(ctx, store, key, records)
}

// ReadState returns a stored state.
func ReadState(ctx context.Context, store objstore.Store, key string) (*State, error) {
	var s State
	if err := get(ctx, store, key, &s); err != nil {
		return nil, err
	}
	if s.Version != formatVersion {
		return nil, fmt.Errorf("%s has format version %d, which needs a later Sluice", store.URL(key), s.Version)
	}
	return &s, nil
}

// ReadSchemas returns what PutSchemas has stored.
func ReadSchemas(ctx context.Context, store objstore.Store, key string) (records []SchemaRecord, err error) {
	err = get(ctx, store, key, &records)
	return records, err
}

// Exists reports whether the store has an object.
func Exists(ctx context.Context, store objstore.Store, key string) (bool, error) {
	content, err := store.Get(ctx, key, 0, 1)
	if errors.Is(err, objstore.ErrNotFound) {
		return false, nil
	}
	if err != nil {
		return false, fmt.Errorf("%s: %w", store.URL(key), err)
	}
	return true, content.Close()
}

func put(ctx context.Context, store objstore.Store, key string, v any) error {
	var content bytes.Buffer
	compressor := gzip.NewWriter(&content)
	err := errors.Join(json.NewEncoder(compressor).Encode(v), compressor.Close())
	if err == nil {
		err = objstore.PutBytes(ctx, store, key, content.Bytes())
	}
	if err != nil {
		return fmt.Errorf("%s: %w", store.URL(key), err)
	}
	return nil
}

// ErrDamaged is wrapped by the error of an object that is missing, or is not what its name says.
var ErrDamaged = errors.New("missing or damaged")

// get reads to the end before it decodes, because only there does gzip check its checksum.
func get(ctx context.Context, store objstore.Store, key string, into any) error {
	content, err := objstore.ReadAll(ctx, store, key, maxObjectBytes)
	if err != nil && !errors.Is(err, objstore.ErrNotFound) {
		return fmt.Errorf("%s: %w", store.URL(key), err)
	}
	var text io.Reader
	if err == nil {
		text, err = gzip.NewReader(bytes.NewReader(content))
	}
	if err == nil {
		content, err = io.ReadAll(io.LimitReader(text, maxObjectBytes))
	}
	if err == nil {
		err = json.Unmarshal(content, into)
	}
	if err != nil {
		return fmt.Errorf("%s is %w: %w", store.URL(key), ErrDamaged, err)
	}
	return nil
}

// list returns the objects of one kind below a prefix, the highest time first.
func list(ctx context.Context, store objstore.Store, prefix, suffix string) (entries []Entry, _ error) {
	for o, err := range store.List(ctx, prefix) {
		if err != nil {
			return nil, fmt.Errorf("list %s: %w", store.URL(prefix), err)
		}
		id, name, _ := strings.Cut(strings.TrimPrefix(o.Key, keyPrefix), "/")
		generation, idErr := uuid.Parse(id)
		taken, timeErr := time.Parse(timeLayout+suffix, name)
		if idErr == nil && timeErr == nil {
			entries = append(entries, Entry{o.Key, generation, taken})
		}
	}
	slices.SortFunc(entries, func(a, b Entry) int { return cmp.Or(b.Taken.Compare(a.Taken), cmp.Compare(a.Key, b.Key)) })
	return entries, nil
}

// Stored is what a store has of one generation's states.
type Stored struct {
	Entries []Entry // the newest first
	Latest  *State  // the newest that is intact; empty if there is none
	Key     string  // of Latest, or ""
}

// ReadStored returns a generation's states.
func ReadStored(ctx context.Context, store objstore.Store, generation uuid.UUID) (Stored, error) {
	entries, err := list(ctx, store, prefixOf(generation), stateSuffix)
	for _, e := range entries {
		if s, err := ReadState(ctx, store, e.Key); !permanent(err) {
			return Stored{entries, cmp.Or(s, &State{}), e.Key}, err
		}
	}
	return Stored{Entries: entries, Latest: &State{}}, err
}

// Has reports whether the newest state is intact, and the same as s.
func (t Stored) Has(s State) bool {
	return t.Key != "" && t.Key == t.Entries[0].Key && s.Same(*t.Latest)
}

// Keys returns the keys of the states, the newest first.
func (t Stored) Keys() []string {
	keys := make([]string, len(t.Entries))
	for i, e := range t.Entries {
		keys[i] = e.Key
	}
	return keys
}

// TakenMs returns the time of the newest state, or 0.
func (t Stored) TakenMs() int64 {
	if len(t.Entries) == 0 {
		return 0
	}
	return t.Entries[0].Taken.UnixMilli()
}

// Generations returns the generations that have a state in the store.
func Generations(ctx context.Context, store objstore.Store) (map[uuid.UUID]bool, error) {
	all, err := list(ctx, store, keyPrefix, stateSuffix)
	generations := map[uuid.UUID]bool{}
	for _, e := range all {
		generations[e.Generation] = true
	}
	return generations, err
}

// A Mark is an object beside a generation's states that says how far a whole restore has come.
type Mark string

const (
	// Restoring without Restored means that the generation's states may lack any part of the cluster.
	Restoring Mark = "restoring"
	// Restored makes a later restore stop preferring the states of the generation's predecessors, which
	// would bring back users and ACLs that have since been removed.
	Restored Mark = "restored"
)

// Set marks a generation. from is the key of the state that is restored.
func (m Mark) Set(ctx context.Context, store objstore.Store, generation uuid.UUID, from string) error {
	return objstore.PutBytes(ctx, store, prefixOf(generation)+string(m), []byte(from+"\n"))
}

// Has reports whether a generation has the mark.
func (m Mark) Has(ctx context.Context, store objstore.Store, generation uuid.UUID) (bool, error) {
	return Exists(ctx, store, prefixOf(generation)+string(m))
}

// readMarks returns the later mark of each generation that has one.
func readMarks(ctx context.Context, store objstore.Store) (map[uuid.UUID]Mark, error) {
	marks := map[uuid.UUID]Mark{}
	for o, err := range store.List(ctx, keyPrefix) {
		if err != nil {
			return nil, fmt.Errorf("list %s: %w", store.URL(keyPrefix), err)
		}
		id, name, _ := strings.Cut(strings.TrimPrefix(o.Key, keyPrefix), "/")
		generation, err := uuid.Parse(id)
		if m := Mark(name); err == nil && (m == Restored || m == Restoring && marks[generation] != Restored) {
			marks[generation] = m
		}
	}
	return marks, nil
}

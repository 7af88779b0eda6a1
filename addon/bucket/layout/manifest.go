package layout

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"

	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/objstore"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
)

const (
	manifestVersion  = "1"
	maxManifestBytes = 16 << 20
)

// manifest is the JSON of a .rsm-manifest. Aiven's plugin rejects fields that it does not know.
type manifest struct {
	Version     string           `json:"version"`
	Chunks      chunkIndex       `json:"chunkIndex"`
	Indexes     indexRanges      `json:"segmentIndexes"`
	Compression bool             `json:"compression"`
	Encryption  *json.RawMessage `json:"encryption,omitempty"`
	Metadata    *description     `json:"remoteLogSegmentMetadata,omitempty"`
}

// indexRanges locates the parts of the .indexes object.
type indexRanges struct {
	Offset           byteRange  `json:"offset"`
	Timestamp        byteRange  `json:"timestamp"`
	ProducerSnapshot byteRange  `json:"producerSnapshot"`
	LeaderEpoch      byteRange  `json:"leaderEpoch"`
	Transaction      *byteRange `json:"transaction"`
}

type byteRange struct {
	Position int32 `json:"position"`
	Size     int32 `json:"size"`
}

type description struct {
	SegmentID struct {
		TopicIDPartition struct {
			TopicID        uuid.UUID `json:"topicId"`
			TopicPartition struct {
				Topic     string `json:"topic"`
				Partition int32  `json:"partition"`
			} `json:"topicPartition"`
		} `json:"topicIdPartition"`
		ID uuid.UUID `json:"id"`
	} `json:"remoteLogSegmentId"`
	StartOffset      int64                        `json:"startOffset"`
	LastOffset       int64                        `json:"endOffset"`
	MaxTimestampMs   int64                        `json:"maxTimestampMs"`
	BrokerID         int32                        `json:"brokerId"`
	EventTimestampMs int64                        `json:"eventTimestampMs"`
	Epochs           map[record.LeaderEpoch]int64 `json:"segmentLeaderEpochs"`
}

func describe(s *catalog.Segment) *description {
	m := &description{
		StartOffset: s.StartOffset, LastOffset: s.EndOffset - 1, MaxTimestampMs: s.MaxTimestampMs,
		BrokerID: s.BrokerID, EventTimestampMs: s.StartedMs, Epochs: map[record.LeaderEpoch]int64{},
	}
	m.SegmentID.ID = s.ID
	p := &m.SegmentID.TopicIDPartition
	p.TopicID = s.TopicID
	p.TopicPartition.Topic = s.Topic
	p.TopicPartition.Partition = s.Index
	for _, e := range s.Epochs {
		m.Epochs[e.Epoch] = e.StartOffset
	}
	return m
}

// segment returns what the manifest says about its segment, or nil.
func (m *manifest) segment() *catalog.Segment {
	d := m.Metadata
	if d == nil {
		return nil
	}
	p := d.SegmentID.TopicIDPartition
	s := &catalog.Segment{
		TopicID: p.TopicID, Index: p.TopicPartition.Partition, Topic: p.TopicPartition.Topic, ID: d.SegmentID.ID,
		StartOffset: d.StartOffset, EndOffset: min(d.LastOffset, math.MaxInt64-1) + 1, MaxTimestampMs: d.MaxTimestampMs,
		StartedMs: d.EventTimestampMs, BrokerID: d.BrokerID, Bytes: m.Chunks.FileBytes,
		HasAborted: m.Indexes.Transaction != nil, State: catalog.Copied,
	}
	for e, offset := range d.Epochs {
		s.Epochs = append(s.Epochs, catalog.Epoch{Epoch: e, StartOffset: offset})
	}
	catalog.SortEpochs(s.Epochs)
	return s
}

// ErrUnsupported is the cause of an *ObjectError for a segment that Sluice cannot read.
var ErrUnsupported = errors.New("unsupported")

func parseManifest(content []byte) (*manifest, error) {
	var m manifest
	if err := json.Unmarshal(content, &m); err != nil {
		return nil, damagedf("%v", err)
	}
	if m.Version != manifestVersion {
		return nil, fmt.Errorf("%w: manifest version %.20q", ErrUnsupported, m.Version)
	}
	if m.Encryption != nil {
		return nil, fmt.Errorf("%w: the segment is encrypted with the plugin's own keys", ErrUnsupported)
	}
	return &m, nil
}

func readManifest(ctx context.Context, store objstore.Store, key string) (*manifest, error) {
	content, err := objstore.ReadAll(ctx, store, key, maxManifestBytes)
	if err != nil {
		return nil, objectError(store, key, err)
	}
	m, err := parseManifest(content)
	return m, objectError(store, key, err)
}

// Describe returns the segment whose manifest has the given key.
func Describe(ctx context.Context, store objstore.Store, key string) (*catalog.Segment, error) {
	m, err := readManifest(ctx, store, key)
	if err != nil {
		return nil, err
	}
	s := m.segment()
	if s == nil || !s.Valid() || ObjectKey(s, ManifestSuffix) != key {
		return nil, objectError(store, key, damagedf("it does not describe the segment that its name does"))
	}
	return s, nil
}

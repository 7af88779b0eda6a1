package api

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/broker/autocreate"
	"sluice/internal/broker/backend"
	"sluice/internal/broker/txnflow"
	"sluice/internal/broker/wire/codec"
	"sluice/protocol/record"
)

// This file keeps released names whose definitions are in internal packages. They carry no
// deprecation marker, because code outside broker/ has no other way to name them.

// The interfaces behind Deps; see package backend.
type (
	Arrival        = backend.Arrival
	Channel        = backend.Channel
	Controller     = backend.Controller
	DirectoryMover = backend.DirectoryMover
	EpochFinder    = backend.EpochFinder
	Groups         = backend.Groups
	Listeners      = backend.Listeners
	LogLevels      = backend.LogLevels
	MarkerAppender = backend.MarkerAppender
	OffsetFinder   = backend.OffsetFinder
	Peers          = backend.Peers
	ProducerLister = backend.ProducerLister
	Quorum         = backend.Quorum
	RecordDeleter  = backend.RecordDeleter
	Replica        = backend.Replica
	ReplicaReader  = backend.ReplicaReader
	ReplicaWriter  = backend.ReplicaWriter
	Replicas       = backend.Replicas
	Transactions   = backend.Transactions
)

// DeletedTopics holds deleted topics that the next Metadata request must not recreate.
type DeletedTopics = autocreate.DeletedTopics

// MarkerWriter writes transaction markers.
type MarkerWriter = txnflow.MarkerWriter

// CommitTimeout limits the wait for a commit on behalf of another broker.
const CommitTimeout = txnflow.CommitTimeout

// HasCode reports whether the error code occurs anywhere in a response.
func HasCode(response kmsg.Response, code int16) bool { return codec.HasCode(response, code) }

// KafkaError returns the Kafka error for err, or err itself if it has none.
func KafkaError(err error) error { return backend.KafkaError(err) }

// ProducerID calls f with an unused producer ID, or with the allocation error.
func (h *Handlers) ProducerID(f func(id record.ProducerID, err error)) { h.ProducerIDs.Await(f) }

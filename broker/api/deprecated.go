package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/broker/autocreate"
	"sluice/internal/broker/backend"
	"sluice/internal/broker/peer/noderpc"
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

// releasedHandlerOf returns the field of Deps that serves a method, or nil.
func (h *Handlers) releasedHandlerOf(method noderpc.Method) noderpc.Handler {
	step := map[noderpc.Method]func(context.Context, []byte) error{
		noderpc.Restore: h.Restore, noderpc.Claim: h.Restore, noderpc.Mirror: h.Mirror,
	}[method]
	query := map[noderpc.Method]func([]byte) ([]byte, error){
		noderpc.Inspect: h.Inspect, noderpc.Unread: h.Unread, noderpc.Survey: h.Survey, noderpc.Health: h.Health, noderpc.Report: h.ConsoleReport,
	}[method]
	switch {
	case step != nil:
		return func(ctx context.Context, payload []byte) ([]byte, error) { return nil, step(ctx, payload) }
	case query != nil:
		return func(_ context.Context, payload []byte) ([]byte, error) { return query(payload) }
	}
	return nil
}

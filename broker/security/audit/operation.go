package audit

import (
	"sync"

	"sluice/protocol/logrecord"
	"sluice/replication/metadata"
)

// Operation audits a controller operation by the metadata records that it writes. Rejected
// entries, dry runs and requests that change nothing therefore leave no line.
type Operation struct {
	log   *Log
	by    Actor
	image func() *metadata.Image

	mu       sync.Mutex
	before   *metadata.Image           // the committed metadata when the operation ran; nil until then
	records  []logrecord.ClusterRecord // what the operation wrote; set together with before
	finished bool                      // Finish has run, so an operation that runs now must log its own records
}

// Operation starts auditing an operation. image returns the committed metadata.
func (l *Log) Operation(by Actor, image func() *metadata.Image) *Operation {
	return &Operation{log: l, by: by, image: image}
}

// Observe wraps the operation to capture its records.
func (o *Operation) Observe(op metadata.Op) metadata.Op {
	return func(m *metadata.Machine, nowMs int64) (metadata.Result, error) {
		result, err := op(m, nowMs)
		o.mu.Lock()
		defer o.mu.Unlock()
		o.before, o.records = o.image(), result.Records
		if o.finished { // the request has timed out, which must not hide its effect
			o.writeLocked(false)
		}
		return result, err
	}
}

// Finish logs the changes. committed is false if the request failed or timed out, in which case
// the records may still take effect.
func (o *Operation) Finish(committed bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.finished = true
	o.writeLocked(committed)
}

func (o *Operation) writeLocked(committed bool) {
	for _, c := range describeRecords(o.before, o.records) {
		if !committed {
			c.detail = "unconfirmed: " + c.detail
		}
		o.log.Change(o.by, c.resource, c.detail)
	}
}

package api

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/config"
	"sluice/internal/broker/backend"
	"sluice/protocol/record"
)

// checkSchemas applies a topic's schema validation, which may be nil. For an unknown schema it waits on
// the connection's goroutine, which keeps the producer's batches in order.
func (h *Handlers) checkSchemas(c *Context, topic string, rules *config.SchemaValidation, batch record.Batch, beforeWait func()) error {
	// A broker writes dead letters, which must not be refused: their records would stay in the queue.
	if rules == nil || c.origin&ownOrigins != 0 {
		return nil
	}
	err := backend.ErrSchemasUnavailable
	if v := h.SchemaValidator; v != nil {
		err = v.Check(c, topic, rules, batch, beforeWait)
	}
	if errors.Is(err, backend.ErrSchemasUnavailable) { // every client retries this code, without refreshing metadata
		return &messageError{kerr.NotEnoughReplicas, "Unable to validate the records: " + err.Error()}
	}
	return err
}

package produce

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/api/pipeline"
	"sluice/broker/backend"
	"sluice/broker/config"
	"sluice/protocol/record"
)

// CheckSchemas applies a topic's schema validation, which may be nil. For an unknown schema it waits on
// the connection's goroutine, which keeps the producer's batches in order.
func (h *Handler) CheckSchemas(c *pipeline.Context, topic string, rules *config.SchemaValidation, batch record.Batch, beforeWait func()) error {
	// A broker writes dead letters, which must not be refused: their records would stay in the queue.
	if rules == nil || c.IsOwn() {
		return nil
	}
	err := h.SchemaValidator.Check(c, topic, rules, batch, beforeWait)
	if errors.Is(err, backend.ErrSchemasUnavailable) { // every client retries this code, without refreshing metadata
		return pipeline.Worded(kerr.NotEnoughReplicas, "Unable to validate the records: "+err.Error())
	}
	return err
}

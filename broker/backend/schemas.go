package backend

import (
	"context"
	"errors"

	"sluice/broker/config"
	"sluice/protocol/record"
)

// ErrSchemasUnavailable means that a batch has a schema that may be registered. The producer should retry.
var ErrSchemasUnavailable = errors.New("the schemas cannot be read")

// SchemaChecker checks well-formed batches against the schemas of their topic. It refuses one with a
// *record.Invalid.
type SchemaChecker interface {
	// CheckCached does not wait. It leaves the batch undecided if newer schemas could change the verdict.
	CheckCached(topic string, rules *config.SchemaValidation, batch record.Batch) (decided bool, _ error)
	// CheckLatest waits for the latest schemas. If it cannot get them, its error wraps ErrSchemasUnavailable.
	CheckLatest(ctx context.Context, topic string, rules *config.SchemaValidation, batch record.Batch) error
}

// NoSchemas is the SchemaChecker of a node without a registry. A topic that validates then takes no records.
type NoSchemas struct{}

// CheckCached implements SchemaChecker.
func (NoSchemas) CheckCached(string, *config.SchemaValidation, record.Batch) (bool, error) {
	return true, ErrSchemasUnavailable
}

// CheckLatest implements SchemaChecker.
func (NoSchemas) CheckLatest(context.Context, string, *config.SchemaValidation, record.Batch) error {
	return ErrSchemasUnavailable
}

// SchemaValidator is a SchemaChecker as Produce uses it.
type SchemaValidator struct{ checker SchemaChecker }

// NewSchemaValidator returns the validator that asks checker.
func NewSchemaValidator(checker SchemaChecker) *SchemaValidator { return &SchemaValidator{checker} }

// Check calls beforeWait if it needs the latest schemas. It is no method of the interface, because every
// batch would then allocate that function.
func (v *SchemaValidator) Check(ctx context.Context, topic string, rules *config.SchemaValidation, batch record.Batch, beforeWait func()) error {
	if decided, err := v.checker.CheckCached(topic, rules, batch); decided {
		return err
	}
	beforeWait()
	return v.checker.CheckLatest(ctx, topic, rules, batch)
}

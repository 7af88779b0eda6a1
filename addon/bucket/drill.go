package bucket

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"go.uber.org/zap"

	"sluice/addon/bucket/backup"
)

// runDrill restores a staging copy during the start. The copy only reads the store, so the start fails
// only if a part that the store has did not come back.
func (a *Addon) runDrill(ctx context.Context) error {
	if !a.env.Static.IsBroker {
		return errors.New("a drill needs a node with the broker role")
	}
	log := a.env.Log.Named("drill")
	report, err := a.backups.Restore(ctx, backup.Request{At: a.node.Launch().DrillAt}, func(step string) { log.Info(step) })
	if err != nil {
		return fmt.Errorf("drill: %w", err)
	}
	for _, t := range report.Topics {
		log.Info("restored topic", zap.String("topic", t.Name), zap.Int32("partitions", t.Partitions), zap.Int64("offsets", t.Offsets), zap.Int64("bytes", t.Bytes))
	}
	for _, loss := range report.Losses {
		log.Warn("a restore would lose", zap.String("what", loss))
	}
	if len(report.Failures) > 0 {
		return fmt.Errorf("drill: not restored: %s", strings.Join(report.Failures, "; "))
	}
	log.Info("the staging copy is ready; it changes nothing in the store", zap.String("of_cluster", report.ClusterID), zap.Any("state", report.State),
		zap.Int("groups", report.Groups), zap.Int("users", report.Users), zap.Int("schema_records", report.Schemas), zap.Int("damaged_parts", len(report.Damage)))
	return nil
}

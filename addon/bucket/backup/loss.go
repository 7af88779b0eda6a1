package backup

import (
	"fmt"
	"slices"
)

// A Loss is something that a restore cannot bring back. Its fields decide what needs the operator's
// consent, and no code reads its text.
type Loss struct {
	Kind      LossKind `json:"kind"`
	Topic     string   `json:"topic,omitempty" doc:"Only for the kinds partition and until-restored."`
	Partition int32    `json:"partition" doc:"It is 0 unless the kind is partition."`
	Damage    bool     `json:"damage,omitempty" doc:"The loss needs acceptLoss."`
	Text      string   `json:"text" doc:"For the kind partition, it leaves out the partition's name."`
}

// LossKind sets apart the losses that a recovery treats in a way of their own.
type LossKind string

// The kinds of loss.
const (
	InPartition   LossKind = "partition"      // records of one partition
	OfGroup       LossKind = "group"          // a group's position, which follows from the loss of records
	FewerReplicas LossKind = "fewer-replicas" // the operator can avoid it by starting more brokers
	UntilRestored LossKind = "until-restored" // the restore of Topic makes it good
	Omitted       LossKind = "omitted"        // no state has it, by design
	OtherLoss     LossKind = "other"
)

// Loss returns a loss of the kind.
func (k LossKind) Loss(format string, args ...any) Loss {
	return Loss{Kind: k, Text: fmt.Sprintf(format, args...)}
}

// LossIn returns the loss of some records of a partition.
func LossIn(topic string, partition int32, format string, args ...any) Loss {
	return Loss{Kind: InPartition, Topic: topic, Partition: partition, Text: fmt.Sprintf(format, args...)}
}

// AsDamage returns the loss as one that the backup should have prevented.
func (l Loss) AsDamage() Loss {
	l.Damage = true
	return l
}

// String returns the loss as Report.Losses has it.
func (l Loss) String() string {
	if l.Kind == InPartition {
		return fmt.Sprintf("%s-%d: %s", l.Topic, l.Partition, l.Text)
	}
	return l.Text
}

// Add adds those of the losses that the report does not have yet. Several steps can find the same one.
func (r *Report) Add(losses ...Loss) {
	for _, loss := range losses {
		if slices.Contains(r.LossDetails, loss) {
			continue
		}
		r.LossDetails = append(r.LossDetails, loss)
		r.Losses = append(r.Losses, loss.String())
		if loss.Damage {
			r.Damage = append(r.Damage, loss.String())
		}
	}
}

// Lose adds a loss of no special kind that is no damage.
func (r *Report) Lose(format string, args ...any) { r.Add(OtherLoss.Loss(format, args...)) }

// Harm adds losses of no special kind that are damage.
func (r *Report) Harm(texts ...string) {
	for _, text := range texts {
		r.Add(Loss{Kind: OtherLoss, Damage: true, Text: text})
	}
}

// Retract removes a loss that is no damage, if the report has it.
func (r *Report) Retract(loss Loss) {
	if i := slices.Index(r.LossDetails, loss); i >= 0 && !loss.Damage {
		r.LossDetails = slices.Delete(r.LossDetails, i, i+1)
		r.Losses = slices.Delete(r.Losses, i, i+1)
	}
}

package replay

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/registry/schemas"
	"sluice/client"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/schemawire"
)

// inheritedConfigs are those that a new target needs to hold the source's records as long as that does.
var inheritedConfigs = []string{"cleanup.policy", "retention.ms", "max.message.bytes", "delete.retention.ms", "min.compaction.lag.ms"}

// ErrTooFewPartitions means that KeepPartition cannot be honoured.
var ErrTooFewPartitions = errors.New("the target has fewer partitions than the source")

func (j Job) openTarget(ctx context.Context, source *client.Leaders, s *State) (*writer, error) {
	if owntopic.Is(j.Target.Name) {
		return nil, fmt.Errorf("the brokers keep their own state in %s, so it cannot be the target", j.Target.Name)
	}
	w := &writer{Leaders: j.leadersOf(j.Target)}
	err := w.Open(ctx, &s.TargetID)
	if errors.Is(err, kerr.UnknownTopicOrPartition) && s.TargetID == "" {
		var planned newTarget
		planned, err = j.planTarget(ctx)
		if err != nil {
			return nil, err
		}
		if j.DryRun {
			j.Note("the topic " + j.Target.Name + " would be created like " + j.Source.Name)
			w.sequences, w.configs = make([]int32, source.Partitions()), planned.effective
			w.producer = kmsg.NewPtrInitProducerIDResponse() // as below
			return w, nil
		}
		if err := j.createTarget(ctx, source.Partitions(), planned); err != nil {
			return nil, err
		}
		err = w.Retry(ctx, func(ctx context.Context) error { return w.Open(ctx, &s.TargetID) })
	}
	if err != nil {
		return nil, err
	}
	for _, r := range s.Ranges {
		if j.KeepPartition && r.Next < r.End && int(r.Partition) >= w.Partitions() {
			return nil, fmt.Errorf("%w: %s has no partition %d", ErrTooFewPartitions, w.Name, r.Partition)
		}
	}
	w.sequences = make([]int32, w.Partitions())
	w.batchBytes.Store(firstBatchBytes)
	err = w.Retry(ctx, func(ctx context.Context) (err error) {
		w.configs = client.VisibleConfigs(ctx, w.Kafka, w.Name)
		if j.DryRun {
			w.producer = kmsg.NewPtrInitProducerIDResponse() // for the batches that are only measured
			return nil
		}
		w.producer, err = kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, w.Kafka)
		if err != nil {
			return err
		}
		return kerr.ErrorForCode(w.producer.ErrorCode)
	})
	if w.configs["message.timestamp.type"] == "LogAppendTime" && !j.NewTimestamps {
		j.Note("the topic " + w.Name + " replaces the timestamps, because its message.timestamp.type is LogAppendTime")
	}
	return w, client.Failed("get a producer ID", err, "")
}

// newTarget has the configs of a target that is to be created.
type newTarget struct {
	own               map[string]*string
	source, effective map[string]string // as of client.VisibleConfigs
	omitted           []string          // the source's configs that are not passed on
}

func (j Job) planTarget(ctx context.Context) (newTarget, error) {
	ctx, cancel := context.WithTimeout(ctx, j.Patience)
	defer cancel()
	source := client.VisibleConfigs(ctx, j.Source.Kafka, j.Source.Name)
	if client.AreUnknown(source) { // the target's defaults could delete what the source keeps
		return newTarget{}, fmt.Errorf("cannot read the retention and compaction of %[1]s, which a new %[2]s needs: "+
			"create %[2]s first, or get DESCRIBE_CONFIGS on %[1]s", j.Source.Name, j.Target.Name)
	}
	configs, effective := map[string]*string{}, client.NewTopicConfigs(ctx, j.Target.Kafka, j.Target.Name, -1)
	seesDefaults := !client.AreUnknown(effective)
	names, omitted := inheritedConfigs, []string{schemas.Key.Config(), schemas.Value.Config(), schemawire.ContextConfig}
	if j.Source.Kafka == j.Target.Kafka { // another cluster may not know these
		names = slices.Concat(names, omitted)
		omitted = nil
	}
	for _, name := range names {
		if value := source[name]; value != "" {
			configs[name], effective[name] = &value, value
		}
	}
	// The built-in retention is passed on by leaving it unset, unless the target's default is shorter.
	switch {
	case source["retention.ms"] != "":
	case !seesDefaults:
		j.Note("the topic " + j.Target.Name + " gets the default retention of its brokers, which could not be checked")
	case client.Outlives(effective, 7*24*time.Hour):
		configs["retention.ms"], effective["retention.ms"] = new(client.BuiltInRetentionMs), client.BuiltInRetentionMs
	}
	return newTarget{own: configs, source: source, effective: effective, omitted: omitted}, nil
}

func (j Job) createTarget(ctx context.Context, partitions int, planned newTarget) error {
	ctx, cancel := context.WithTimeout(ctx, j.Patience)
	defer cancel()
	source := planned.source
	created, err := kadm.NewClient(j.Target.Kafka).CreateTopic(ctx, int32(partitions), -1, planned.own, j.Target.Name)
	switch err = cmp.Or(err, created.Err); {
	case errors.Is(err, kerr.TopicAlreadyExists):
		return nil
	case err == nil:
		j.Note("created the topic " + j.Target.Name + " like " + j.Source.Name)
		for _, name := range planned.omitted {
			switch {
			case name == schemawire.ContextConfig && schemas.TopicContext(source) != "":
				j.Note("the topic " + j.Target.Name + " lacks the source's " + name + ": set it there if the records keep their schema IDs")
			case name != schemawire.ContextConfig && source[name] != "":
				j.Note("the topic " + j.Target.Name + " lacks the source's " + name + ": attach the schema there, or read it with a schema file")
			}
		}
	}
	return client.Failed("create the topic "+j.Target.Name, err, created.ErrMessage)
}

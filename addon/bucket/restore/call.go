package restore

// noderpc.Restore: the steps that Kafka's protocol cannot express.

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/bucket/backup"
	"sluice/broker/addon"
	"sluice/broker/backend"
	"sluice/broker/peer/noderpc"
	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/replication/replica"
	"sluice/storage/epoch"
	"sluice/storage/partlog"
)

// call is the request. Exactly one field is set. Log, Copy and Undelete go to a broker, the others to the
// active controller.
type call struct {
	Records  [][]byte      `json:"records,omitempty"`
	Topic    *topicCall    `json:"topic,omitempty"`
	Leader   *leaderCall   `json:"leader,omitempty"`
	Log      *logCall      `json:"log,omitempty"`
	Copy     *copyCall     `json:"copy,omitempty"`
	Undelete *undeleteCall `json:"undelete,omitempty"`
	Claim    *claimCall    `json:"claim,omitempty"`
	Recreate *recreateCall `json:"recreate,omitempty"`

	batches []byte // of Copy. They follow the JSON and a newline, since base64 would not fit the largest
}

type topicCall struct {
	backup.Topic
	Offline []int32 `json:"offline"`
}

type leaderCall struct {
	Topic     uuid.UUID `json:"topic"`
	Partition int32     `json:"partition"`
	Online    bool      `json:"online"`
	// Only is the replica that an unclean election must choose; nil for a member of the ISR.
	Only *metadata.BrokerID `json:"only,omitempty"`
	// MinLeaderEpoch, if positive, makes the call raise the leader epoch instead.
	MinLeaderEpoch record.LeaderEpoch `json:"minLeaderEpoch,omitempty"`
}

type recreateCall struct {
	Topic     uuid.UUID           `json:"topic"`
	Partition int32               `json:"partition"`
	Brokers   []metadata.BrokerID `json:"brokers"`
}

type logCall struct {
	Topic       uuid.UUID          `json:"topic"`
	Partition   int32              `json:"partition"`
	LeaderEpoch record.LeaderEpoch `json:"leaderEpoch"`
	Head        partlog.Head       `json:"head"`
	// Replaces is the log that the sender has compared with Head. Without it, the log must have no record.
	Replaces *replacedLog `json:"replaces,omitempty"`
}

type replacedLog struct {
	EndOffset int64 `json:"endOffset"`
	KeepAside bool  `json:"keepAside,omitempty"` // Head may lack some of its records
}

type undeleteCall struct {
	Topic       uuid.UUID          `json:"topic"`
	Partition   int32              `json:"partition"`
	LeaderEpoch record.LeaderEpoch `json:"leaderEpoch"`
	StartOffset int64              `json:"startOffset"`
	Epochs      []epoch.Entry      `json:"epochs"` // from StartOffset on
}

// errHasRecords is the response of a replica that Restore has left as it was.
var errHasRecords = kerr.OffsetOutOfRange

// Calls returns the handlers with which a node of any role takes part in a restore.
func Calls(host addon.Host) noderpc.Table {
	nowMs := host.Environment().Clock.NowMs
	step := func(ctx context.Context, payload []byte) ([]byte, error) {
		return nil, serve(ctx, host.Controller(), host.Replicas(), payload, nowMs())
	}
	inspect := func(_ context.Context, request inspectRequest) (inspectResponse, error) {
		return serveInspect(host.Replicas(), request, nowMs())
	}
	return noderpc.Table{noderpc.Restore: step, noderpc.Claim: step, noderpc.Inspect: noderpc.JSON(inspect)}
}

// serve runs a call on the node that has received it. replicas is nil unless that is a running broker.
func serve(ctx context.Context, controller backend.Controller, replicas *replica.Set, payload []byte, nowMs int64) error {
	var c call
	text, batches, _ := bytes.Cut(payload, []byte("\n"))
	if err := json.Unmarshal(text, &c); err != nil {
		return kerr.InvalidRequest
	}
	if c.Copy != nil {
		return c.Copy.serve(replicas, batches, nowMs)
	}
	if c.Log != nil {
		return c.Log.serve(replicas)
	}
	if c.Undelete != nil {
		return c.Undelete.serve(replicas)
	}
	op, err := c.operation()
	if err == nil {
		_, err = controller.Do(ctx, op)
	}
	return err
}

func (c *call) operation() (metadata.Op, error) {
	switch {
	case c.Claim != nil:
		return c.Claim.operation(), nil
	case c.Recreate != nil:
		return metadata.RecreateLost(c.Recreate.Topic, c.Recreate.Partition, c.Recreate.Brokers), nil
	case c.Leader != nil && c.Leader.MinLeaderEpoch > 0:
		return metadata.RaiseLeaderEpoch(c.Leader.Topic, c.Leader.Partition, c.Leader.MinLeaderEpoch), nil
	case c.Leader != nil && c.Leader.Only != nil:
		return metadata.ElectRestored(c.Leader.Topic, c.Leader.Partition, *c.Leader.Only), nil
	case c.Leader != nil:
		return metadata.SetOnline(c.Leader.Topic, c.Leader.Partition, c.Leader.Online), nil
	case c.Topic != nil:
		t := c.Topic
		in := kmsg.CreateTopicsRequestTopic{Topic: t.Name, NumPartitions: t.Partitions, ReplicationFactor: cmp.Or(t.Replicas, -1)}
		for _, name := range slices.Sorted(maps.Keys(t.Configs)) {
			in.Configs = append(in.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: new(t.Configs[name])})
		}
		return metadata.RestoreTopic(in, t.ID, t.LeaderEpoch, t.Offline), nil
	}
	records := make([]logrecord.ClusterRecord, len(c.Records))
	for i, encoded := range c.Records {
		var err error
		records[i], err = logrecord.ParseCluster(encoded)
		if err != nil {
			return nil, kerr.InvalidRequest
		}
	}
	return metadata.RestoreRecords(records), nil
}

func (c *logCall) serve(replicas *replica.Set) error {
	if replicas == nil {
		return kerr.BrokerNotAvailable
	}
	r, err := replicas.GetByID(c.Topic, c.Partition)
	if err != nil {
		return err
	}
	if c.Replaces != nil {
		return r.Replace(c.LeaderEpoch, c.Replaces.EndOffset, c.Head, c.Replaces.KeepAside)
	}
	restored, err := r.Restore(c.LeaderEpoch, c.Head)
	if err == nil && !restored {
		return errHasRecords
	}
	return err
}

func (c *undeleteCall) serve(replicas *replica.Set) error {
	if replicas == nil {
		return kerr.BrokerNotAvailable
	}
	r, err := replicas.GetByID(c.Topic, c.Partition)
	if err != nil {
		return err
	}
	return r.Undelete(c.LeaderEpoch, c.StartOffset, c.Epochs)
}

// send makes a call. Of Kafka's errors, only those that waiting can cure are not refusals.
func send(ctx context.Context, to noderpc.Sender, c call) error {
	payload, err := json.Marshal(c)
	if err != nil {
		return err
	}
	_, err = to.Call(ctx, noderpc.Restore, slices.Concat(payload, []byte("\n"), c.batches))
	if code, ok := errors.AsType[*kerr.Error](err); ok && !code.Retriable && code != kerr.FencedLeaderEpoch && code != kerr.BrokerNotAvailable {
		return refusal{err}
	}
	return err
}

func (s *Service) toController(ctx context.Context, c call) error {
	return send(ctx, s.Controller.Request, c)
}

func (s *Service) toBroker(ctx context.Context, id metadata.BrokerID, c call) error {
	return send(ctx, senderTo(s.Brokers, id), c)
}

func encodeRecord(r logrecord.ClusterRecord) []byte {
	return logrecord.AppendCluster(nil, r, r.MaxVersion())
}

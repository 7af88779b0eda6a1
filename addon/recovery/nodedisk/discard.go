package nodedisk

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"sluice/internal/retry"
	"sluice/replication/controller"
	"sluice/replication/metadata"
	"sluice/replication/replica"
)

// controllerWait is how long a discard waits for a controller that starts at the same time.
const controllerWait = 20 * time.Second

// CheckDiscard precedes the discarding of the metadata log, after which the node fetches its replicated
// partitions again. Unless the operator has accepted the loss, it fails if no controller has other
// metadata to fetch, or if no other node has the last batch of one of this node's logs.
//
// Two histories reuse epochs and offsets, so only a batch's checksum shows that a node has the same.
func (n Node) CheckDiscard(ctx context.Context, consent controller.Consent) error {
	own, err := n.report(false)
	if err != nil {
		return err
	}
	logs := discardable(own)
	all, err := n.knownMembers()
	if err != nil {
		return err
	}
	var reports map[metadata.BrokerID]*Report
	var silent map[metadata.BrokerID]error
	var fetchable bool
	err = retry.Policy{First: time.Second, Patience: controllerWait}.Until(ctx, func() bool {
		reports, silent = n.askAll(ctx, all, query{ClusterID: own.ClusterID, From: own.Node, Discarding: logs})
		fetchable = slices.ContainsFunc(slices.Collect(maps.Values(reports)), func(r *Report) bool { return r.Controller && r.Metadata.EndOffset > 0 })
		return fetchable || consent.AcceptsLoss
	})
	if err != nil && !errors.Is(err, retry.ErrLimit) {
		return err
	}
	lost := unkept(logs, reports)
	if consent.AcceptsLoss {
		if len(lost) > 0 {
			n.Log.Warn("discarding records that no other node has", zap.Strings("partitions", lost))
		}
		return nil
	}
	accept := fmt.Sprintf("write the line %s into %s and start again", controller.AcceptLoss, consent.Path)
	switch {
	case !fetchable:
		return fmt.Errorf("no other controller answers that has metadata, so this node's may be the last copy. Nothing was discarded. "+
			"Start a controller that has the metadata to keep, and then this node. To discard it regardless, %s", accept)
	case len(lost) == 0:
		return nil
	}
	named := strings.Join(lost, ", ")
	if len(silent) > 0 {
		named += fmt.Sprintf("; the nodes %v did not answer", slices.Sorted(maps.Keys(silent)))
	}
	return fmt.Errorf("discarding this node's history can lose acknowledged records, because no other node has the end of these logs: %s. Nothing was discarded. "+
		"To keep the records, remove %s and keep this node's metadata instead. To set them aside and go on, %s", named, consent.Path, accept)
}

// discardable returns the logs whose records a discard would set aside. An incomplete log has passed the
// check before a crash, or was being fetched again anyway.
func discardable(own *Report) []replica.Copy {
	return slices.DeleteFunc(slices.Clone(own.Copies), func(c replica.Copy) bool { return c.Incomplete || c.Last.EndOffset == c.StartOffset })
}

// unkept describes the logs that no report has kept.
func unkept(logs []replica.Copy, reports map[metadata.BrokerID]*Report) (lost []string) {
	kept := map[int]bool{}
	for _, r := range reports {
		for _, i := range r.Kept {
			kept[i] = true
		}
	}
	for i, c := range logs {
		if !kept[i] {
			lost = append(lost, fmt.Sprintf("%s-%d (up to offset %d)", c.Topic, c.Partition, c.Last.EndOffset-1))
		}
	}
	return lost
}

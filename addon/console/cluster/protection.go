package cluster

// The page that says what would survive the next loss. It changes nothing.

import (
	"errors"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/bucket/backup"
	"sluice/addon/console/call"
	"sluice/addon/doctor/health"
	"sluice/broker/web"
	"sluice/protocol/ext/report"
)

// protection has the findings of `sluice doctor`, and the facts behind those about protection.
type protection struct {
	Findings    []health.Finding `json:"findings"`
	Nodes       []protectedNode  `json:"nodes" doc:"Those that have reported."`
	Backup      *backupStatus    `json:"backup" doc:"Null unless a broker writes to tiered storage."`
	Unreachable []int32          `json:"unreachable"`
}

type protectedNode struct {
	ID           int32  `json:"id"`
	Broker       bool   `json:"broker"`
	Controller   bool   `json:"controller"`
	Voter        bool   `json:"voter"`
	Rack         string `json:"rack"`
	ClockAheadMs int64  `json:"clock_ahead_ms" doc:"From the clock of the console's node."`
	ExpiryMs     int64  `json:"expiry_ms" doc:"Of its certificate that expires first, or -1."`
}

type backupStatus struct {
	Store            string `json:"store"`
	AgeMs            int64  `json:"age_ms" doc:"Of the newest complete backup, or -1."`
	PendingPartition string `json:"pending_partition" doc:"Has the oldest tiered record without a backup; empty if there is none."`
	PendingAgeMs     int64  `json:"pending_age_ms"`
	UncoveredTopics  int    `json:"uncovered_topics" doc:"Whose records have no backup."`
}

func describeProtection(c *call.Call, _ call.Empty) (out protection, _ error) {
	// With fewer rights, an empty list would pass for a protected cluster.
	if err := c.RequireOnCluster("DESCRIBE and DESCRIBE_CONFIGS", kmsg.ACLOperationDescribe, kmsg.ACLOperationDescribeConfigs); err != nil {
		return out, err
	}
	c.Patient = true // a broker that cannot reach a voter responds late, and that is the news
	facts, silent, err := healthFacts(c, true)
	if err != nil {
		return out, err
	}
	out = protection{Findings: append(silent.findings(), health.Check(facts)...), Unreachable: silent.brokers, Backup: summarizeBackup(facts)}
	for _, m := range facts.Members() {
		n := protectedNode{ID: m.ID, Controller: m.Controller, ClockAheadMs: m.Ahead.Milliseconds() - c.Node.ClockOffsetMs, ExpiryMs: -1}
		n.Voter = m.Controller && slices.ContainsFunc(m.Voters, func(v report.Voter) bool { return v.ID == m.ID })
		if at := slices.IndexFunc(facts.Brokers, func(b health.Broker) bool { return b.ID == m.ID }); at >= 0 {
			n.Broker, n.Rack = true, facts.Brokers[at].Rack
		}
		if len(m.Certificates) > 0 {
			n.ExpiryMs = m.Certificates[0].NotAfterMs
		}
		out.Nodes = append(out.Nodes, n)
	}
	return out, nil
}

func summarizeBackup(facts health.Cluster) *backupStatus {
	b := facts.Backup()
	if b == nil {
		return nil
	}
	s := &backupStatus{Store: b.Store, AgeMs: -1, UncoveredTopics: b.Uncovered}
	if age, known := facts.BackupAge(); known {
		s.AgeMs = age.Milliseconds()
	}
	if p := facts.OldestPending(); p != nil {
		s.PendingPartition, s.PendingAgeMs = p.Partition, p.AgeMs
	}
	return s
}

// readBucket admits a call that reads the bucket with the node's credentials, and returns the function
// that ends it. It needs the right of `sluice restore`, because no ACL on a topic applies there.
func readBucket(c *call.Call) (end func(), _ error) {
	if err := c.RequireOnCluster("ALTER and DESCRIBE_CONFIGS", kmsg.ACLOperationAlter, kmsg.ACLOperationDescribeConfigs); err != nil {
		return nil, err
	}
	select {
	case c.BucketReads <- struct{}{}:
		return func() { <-c.BucketReads }, nil
	case <-c.Done():
		return nil, errors.New("the node is reading the bucket for another page; try again later")
	}
}

func requireStore(c *call.Call) error {
	if c.Node.Store == nil {
		return web.Errorf(http.StatusNotFound, "Node %d has no tiered storage. Open the console of a broker that has.", c.Node.ID)
	}
	return nil
}

type storedState struct {
	Key       string   `json:"key"`
	TakenMs   int64    `json:"taken_ms"`
	ClusterID string   `json:"cluster_id"`
	Topics    int      `json:"topics"`
	Groups    int      `json:"groups"`
	Offsets   int64    `json:"offsets,string"`
	Marks     []string `json:"marks" doc:"Of damaged, unfinished, misdated and lost."`
}

func storedStates(c *call.Call, _ call.Empty) (states []storedState, _ error) {
	end, err := readBucket(c)
	if err != nil {
		return nil, err
	}
	defer end()
	if err := requireStore(c); err != nil {
		return nil, err
	}
	listed, err := backup.ListStates(c, c.Node.Store)
	for _, s := range listed {
		state := storedState{Key: s.Key, TakenMs: s.Taken.UnixMilli(), ClusterID: s.ClusterID, Topics: s.Topics, Groups: s.Groups, Offsets: s.Offsets}
		for mark, applies := range map[string]bool{"damaged": s.Damaged, "unfinished": s.Unfinished, "misdated": s.Misdated, "lost": s.Lost} {
			if applies {
				state.Marks = append(state.Marks, mark)
			}
		}
		slices.Sort(state.Marks)
		states = append(states, state)
	}
	return states, err
}

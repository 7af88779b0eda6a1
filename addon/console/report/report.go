// Package report is what each broker tells the consoles of all nodes, and the history that it records for them.
package report

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"

	"sluice/addon/bucket/tier"
	"sluice/addon/console/call"
	"sluice/addon/console/history"
	"sluice/broker/metrics/activity"
	"sluice/broker/metrics/telemetry"
	"sluice/broker/peer/noderpc"
	"sluice/broker/server"
	"sluice/client/offsets"
	"sluice/protocol/ext/mirror"
	"sluice/replication/metadata"
	"sluice/replication/replica"
)

// ReportQuery selects the parts of a report. Brokers of different releases exchange queries and
// reports, so their fields may be added to but not changed.
type ReportQuery struct {
	Topics    []string       `json:"topics,omitempty"`
	AllTopics bool           `json:"all_topics,omitempty"`
	Activity  bool           `json:"activity,omitempty"`
	Clients   bool           `json:"clients,omitempty"`
	History   *history.Query `json:"history,omitempty"`
}

// key returns the key of the query's question. A query can name thousands of topics.
func (q ReportQuery) key() string {
	encoded, _ := json.Marshal(q) // it has no value that JSON lacks
	return fmt.Sprintf("report %x", sha256.Sum256(encoded))
}

// brokerReport is one broker's state, not yet filtered by the user's permissions.
type brokerReport struct {
	Logs      map[string]map[int32]logState `json:"logs,omitempty"` // by topic and partition
	Flows     []activity.Flow               `json:"flows,omitempty"`
	Throttles []activity.Throttle           `json:"throttles,omitempty"`
	Clients   []Client                      `json:"clients,omitempty"`
	Pushes    []telemetry.Push              `json:"pushes,omitempty"`
	History   history.Result                `json:"history,omitzero"`
}

type logState struct {
	Start         int64 `json:"start,omitempty"`
	HighWatermark int64 `json:"high,omitempty"`
	End           int64 `json:"end,omitempty"`
	Bytes         int64 `json:"bytes,omitempty"`
	// Unstable is the number of offsets from the last stable offset to the high watermark.
	Unstable int64 `json:"unstable,omitempty"`
	// Mirrored means that a mirror copies the topic.
	Mirrored bool `json:"mirrored,omitempty"`
	// Remote is set by the leader of a tiered partition.
	Remote *RemoteLog `json:"remote,omitempty"`
}

type RemoteLog struct {
	Bytes      int64 `json:"bytes"`
	LocalStart int64 `json:"local_start,string" doc:"The first offset on the leader's disk."`
	LagBytes   int64 `json:"lag_bytes" doc:"Of the closed segments that have no copy yet."`
	StalledMs  int64 `json:"stalled_ms" doc:"How long an upload has been due without success."`
}

// Reporter responds to the consoles' queries on one broker.
type Reporter struct {
	Image       func() *metadata.Image
	Replicas    *replica.Set
	Activity    *activity.Monitor
	Connections func() []server.ConnSnapshot
	History     *history.Store
	Telemetry   *telemetry.Service
	Tiered      *tier.Service // nil without tiered storage
}

// Report serves noderpc.Report.
func (r Reporter) Report(query []byte) ([]byte, error) {
	var q ReportQuery
	if err := json.Unmarshal(query, &q); err != nil {
		return nil, err
	}
	out, image := brokerReport{Logs: map[string]map[int32]logState{}}, r.Image()
	if q.AllTopics {
		for t := range image.Topics() {
			out.Logs[t.Name] = r.logs(t)
		}
	}
	for _, name := range q.Topics {
		if t, ok := image.Topic(name); ok && out.Logs[name] == nil {
			out.Logs[name] = r.logs(t)
		}
	}
	r.addRemote(out.Logs)
	if q.Activity {
		out.Flows, out.Throttles = r.Activity.Read()
		out.Flows = slices.DeleteFunc(out.Flows, func(f activity.Flow) bool { return len(q.Topics) > 0 && out.Logs[f.Topic] == nil })
	}
	if q.Clients {
		out.Clients, out.Pushes = clientsOf(r.Connections()), r.Telemetry.LastPushes()
	}
	if q.History != nil {
		var err error
		out.History, err = r.History.Query(*q.History)
		if err != nil {
			return nil, err
		}
	}
	return json.Marshal(out)
}

func (r Reporter) logs(t *metadata.Topic) map[int32]logState {
	logs := map[int32]logState{}
	mirrored := r.Image().Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: t.Name})[mirror.MarkKey] != ""
	for i := range int32(len(t.Partitions)) {
		if log, err := r.Replicas.Get(t.Name, i); err == nil {
			high := log.HighWatermark() // first, so that a write in between does not look like a transaction
			logs[i] = logState{
				Start: log.LogStartOffset(), HighWatermark: high, End: log.LogEndOffset(), Bytes: log.SizeBytes(),
				Unstable: max(0, high-log.LastStableOffset()), Mirrored: mirrored,
			}
		}
	}
	return logs
}

// addRemote completes the logs that are tiered and that this broker leads.
func (r Reporter) addRemote(logs map[string]map[int32]logState) {
	if r.Tiered == nil || len(logs) == 0 {
		return
	}
	for _, p := range r.Tiered.Partitions() {
		if log, wanted := logs[p.Topic][p.Partition]; wanted {
			log.Remote = &RemoteLog{Bytes: p.RemoteBytes, LocalStart: p.LocalLogStartOffset, LagBytes: p.LagBytes, StalledMs: p.StalledMs}
			logs[p.Topic][p.Partition] = log
		}
	}
}

// Reports holds the report of each broker that responded.
type Reports map[int32]brokerReport

func Collect(c *call.Call, q ReportQuery) (all Reports, unreachable []int32) {
	return call.Question[brokerReport]{
		Key: q.key(),
		Ask: func(ctx context.Context, broker int32) (r brokerReport, err error) {
			err = c.Node.Brokers.Sender(broker).CallJSON(ctx, noderpc.Report, q, &r)
			return r, err
		},
	}.AskAll(c)
}

// Log returns the highest values among a partition's replicas, so it works without a leader too.
func (all Reports) Log(topic string, partition int32) (best logState, known bool) {
	for _, r := range all {
		if log, ok := r.Logs[topic][partition]; ok {
			known = true
			best = logState{
				Start: max(best.Start, log.Start), HighWatermark: max(best.HighWatermark, log.HighWatermark),
				End: max(best.End, log.End), Bytes: max(best.Bytes, log.Bytes), Mirrored: best.Mirrored || log.Mirrored,
			}
		}
	}
	return best, known
}

// Logs returns the ranges of the topics' partitions that any broker reported.
func (all Reports) Logs(topics []string) map[string]offsets.Topic {
	logs := map[string]offsets.Topic{}
	for _, topic := range topics {
		partitions := map[int32]offsets.Log{}
		for _, r := range all {
			for p := range r.Logs[topic] {
				best, _ := all.Log(topic, p)
				partitions[p] = offsets.Log{Start: best.Start, End: best.HighWatermark}
			}
		}
		logs[topic] = offsets.Topic{Partitions: partitions}
	}
	return logs
}

// Client sums up the connections that share an identity.
type Client struct {
	clientIdentity
	Connections int   `json:"connections"`
	SinceMs     int64 `json:"since_ms"`
	BytesIn     int64 `json:"bytes_in"`
	BytesOut    int64 `json:"bytes_out"`
	Throttled   bool  `json:"throttled"`
}

func clientsOf(connections []server.ConnSnapshot) []Client {
	set := ClientSet{}
	for _, c := range connections {
		host, _, _ := net.SplitHostPort(c.RemoteAddr.String()) // empty for an address without a host
		software := strings.TrimSpace(c.Software.Name + " " + c.Software.Version)
		set.Add(Client{
			clientIdentity: clientIdentity{c.ClientID, c.Principal, host, software, c.Listener},
			Connections:    1, SinceMs: c.OpenedAt.UnixMilli(), BytesIn: c.BytesIn, BytesOut: c.BytesOut, Throttled: c.Throttle > 0,
		})
	}
	return set.Sorted()
}

type clientIdentity struct {
	ClientID  string `json:"client_id"`
	Principal string `json:"principal"`
	Host      string `json:"host"`
	Software  string `json:"software"`
	Listener  string `json:"listener"`
}

type ClientSet map[clientIdentity]Client

func (s ClientSet) Add(c Client) {
	if known, ok := s[c.clientIdentity]; ok {
		c.Connections += known.Connections
		c.BytesIn += known.BytesIn
		c.BytesOut += known.BytesOut
		c.SinceMs = min(c.SinceMs, known.SinceMs)
		c.Throttled = c.Throttled || known.Throttled
	}
	s[c.clientIdentity] = c
}

func (s ClientSet) Sorted() []Client {
	return slices.SortedFunc(maps.Values(s), func(a, b Client) int {
		return cmp.Or(cmp.Compare(a.ClientID, b.ClientID), cmp.Compare(a.Host, b.Host), cmp.Compare(a.SinceMs, b.SinceMs))
	})
}

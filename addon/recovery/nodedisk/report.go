// Package nodedisk holds the steps with which an operator overrules a node's metadata log: the recovery from
// a lost quorum, a new log from the data directories, and the discarding of a history that has diverged.
// Package plan decides among them for `sluice recover`.
//
// Invariant: each step first asks every node that it can reach what its disks hold. It refuses to lose
// acknowledged records until the operator has accepted that.
//
// A node answers from its files, so it can also do so while it waits for a quorum or is stopped. The
// package keeps no state, and is safe for concurrent use.
package nodedisk

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"sluice/broker/addon"
	"sluice/broker/config"
	"sluice/broker/node/advertise"
	"sluice/broker/node/datadir"
	"sluice/broker/security/ssl"
	"sluice/protocol/ext/idepoch"
	"sluice/protocol/kafkaerr"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
	"sluice/replication/controller"
	"sluice/replication/metadata"
	"sluice/replication/replica"
	"sluice/storage/checkpoint"
	"sluice/storage/vfs"
)

// Node is the local node.
type Node struct {
	FS          vfs.FS
	Config      *config.Broker
	LogDirs     []string
	MetadataDir string
	// Dial reaches other nodes without TLS or a login, and Dialer with those of a listener. A nil dialer
	// is plain TCP.
	Dial   ssl.Dialer
	Dialer func(listener string) ssl.Dialer
	Getenv func(string) string // for the bucket's credentials
	Log    *zap.Logger
	// At selects the bucket's state from which new metadata takes configs and users. Zero is the newest.
	At time.Time
	// SCRAM lists credentials that a recovery adds to the metadata, as datadir.Formatting does.
	SCRAM []string
}

// query is the request of noderpc.Survey.
type query struct {
	// ClusterID keeps another cluster from answering at a lost node's address. It is empty if the sender has
	// no formatted directory.
	ClusterID string            `json:"cluster_id"`
	From      metadata.BrokerID `json:"from"`
	// Discarding has the sender's logs if it is about to discard them. The report then has Kept instead
	// of Copies.
	Discarding []replica.Copy `json:"discarding,omitempty"`
	WithLog    bool           `json:"with_log,omitempty"` // the report must have Log
}

// A Report is what a node's disks hold. It is the response of noderpc.Survey, and the content of the
// file that stands in for a node that cannot answer.
type Report struct {
	ClusterID  string            `json:"cluster_id"`
	Node       metadata.BrokerID `json:"node"`
	Time       time.Time         `json:"time"`
	Controller bool              `json:"controller"`
	// Serving means that the node serves its partitions, so the logs that it leads can still grow.
	Serving     bool               `json:"serving"`
	MetadataDir string             `json:"metadata_dir"`
	Metadata    controller.History `json:"metadata"`
	Copies      []replica.Copy     `json:"copies,omitempty"`
	// Kept has the indexes in query.Discarding of the logs whose records this node's history keeps.
	Kept []int `json:"kept,omitempty"`

	Broker bool `json:"broker,omitempty"`
	Active bool `json:"active,omitempty"` // it is the active controller
	// Voters are the directory IDs of the voters that a running node knows. A static voter's is zero.
	Voters  []uuid.UUID `json:"voters,omitempty"`
	Address string      `json:"address,omitempty"` // that its controller listener advertises
	// DirectoryID is that of the metadata directory, and zero if that is not formatted.
	DirectoryID uuid.UUID            `json:"directory_id,omitzero"`
	Condition   controller.Condition `json:"condition,omitzero"`
	Log         controller.LogFiles  `json:"log,omitempty"`
	// ProducerID is the highest that the ends of the logs show. It is set only if the metadata log is not whole.
	ProducerID int64 `json:"producer_id,omitempty"`

	fromFile   bool
	answeredAt address // empty in a file, and in the report from this node's disks
}

// ReportForFile returns the report that stands in for the node. It asks the node first, because only a
// running one can say that it still leads. With the log, it has the SCRAM keys.
func (n Node) ReportForFile(ctx context.Context, withLog bool) (*Report, error) {
	if err := datadir.ReplayJournals(n.FS, n.Config); err != nil {
		return nil, err
	}
	stored, err := n.report(withLog)
	if err != nil {
		return nil, err
	}
	if stored.ClusterID == "" {
		return nil, errUnformatted
	}
	all, err := n.knownMembers()
	if err != nil {
		return nil, err
	}
	if live, err := n.askFirst(ctx, n.id(), all[n.id()], query{ClusterID: stored.ClusterID, From: n.id(), WithLog: withLog}); err == nil {
		return live, nil
	}
	return stored, nil
}

var errUnformatted = errors.New("none of this node's directories is formatted, so it has nothing to report")

// report reads the node's disks, any of which may be new. It needs no lock.
func (n Node) report(withLog bool) (*Report, error) {
	meta, err := n.meta()
	if err != nil {
		return nil, err
	}
	r := &Report{
		ClusterID: meta.ClusterID, Node: n.id(), Time: time.Now().UTC(), Controller: n.Config.IsController, Broker: n.Config.IsBroker,
		Address: n.ownAddress(), MetadataDir: n.MetadataDir, DirectoryID: meta.DirectoryID, Copies: replica.PeekCopies(n.FS, n.LogDirs),
	}
	r.Metadata, err = controller.ReadHistory(n.FS, n.MetadataDir)
	if err == nil {
		r.Condition, err = controller.ReadCondition(n.FS, n.MetadataDir)
	}
	if err == nil && withLog && r.Metadata.EndOffset > 0 {
		r.Log, err = controller.ExportLog(n.FS, n.MetadataDir)
	}
	if err != nil {
		return nil, fmt.Errorf("metadata log: %w", err)
	}
	if r.Metadata.EndOffset == 0 || !r.Condition.Whole {
		r.ProducerID = n.highestProducerID(r.Copies)
	}
	return r, nil
}

func (n Node) highestProducerID(copies []replica.Copy) (highest int64) {
	for _, c := range copies {
		if id := c.LastProducerID(n.FS); idepoch.Issued(id) {
			highest = max(highest, id)
		}
	}
	return highest
}

func (n Node) id() metadata.BrokerID { return metadata.BrokerID(n.Config.NodeID) }

// ownAddress returns what the first controller listener advertises, or "".
func (n Node) ownAddress() string {
	for _, l := range advertise.ControllerEndpoints(n.Config, n.Config.Listeners) {
		if l.Name == n.Config.ControllerListenerName() {
			return address{host: l.Host, port: l.Port}.String()
		}
	}
	return ""
}

// meta returns the cluster ID of any formatted directory, and the ID of the metadata directory. Either is
// empty if there is no such directory.
func (n Node) meta() (own checkpoint.MetaProperties, _ error) {
	for _, dir := range append([]string{n.MetadataDir}, n.LogDirs...) {
		meta, err := checkpoint.ReadMetaProperties(n.FS, dir)
		switch {
		// A failed data disk must not prevent a recovery.
		case errors.Is(err, fs.ErrNotExist), err != nil && dir != n.MetadataDir:
			continue
		case err != nil:
			return own, fmt.Errorf("metadata log directory: %w", err)
		case meta.NodeID != n.Config.NodeID:
			return own, fmt.Errorf("%s belongs to node %d, but node.id is %d", dir, meta.NodeID, n.Config.NodeID)
		case dir == n.MetadataDir:
			return meta, nil
		}
		return checkpoint.MetaProperties{ClusterID: meta.ClusterID}, nil
	}
	return own, nil
}

// answer serves noderpc.Survey.
func (n Node) answer(q query, host addon.Host) (*Report, error) {
	image, voters := host.Image(), host.Controller().Voters()
	r, err := n.report(q.WithLog)
	switch {
	case err != nil:
		return nil, kafkaerr.New(kerr.KafkaStorageError, err.Error())
	case q.ClusterID != "" && r.ClusterID != q.ClusterID:
		return nil, kerr.InconsistentClusterID
	}
	r.Serving = host.Running()
	r.Active = host.Controller().Active()
	for _, v := range voters {
		r.Voters = append(r.Voters, v.DirectoryID)
	}
	if len(q.Discarding) == 0 {
		return r, nil
	}
	own := byPartition(r.Copies)
	r.Copies = nil
	for i, theirs := range q.Discarding {
		c, held := own[keyOf(theirs)]
		if held && c.Holds(n.FS, theirs.Last) || onlyReplica(image, theirs, q.From) {
			r.Kept = append(r.Kept, i)
		}
	}
	return r, nil
}

// onlyReplica reports whether a log has no other replica. A discard leaves such a log as it is.
func onlyReplica(image *metadata.Image, c replica.Copy, broker metadata.BrokerID) bool {
	t, known := image.TopicByID(c.TopicID)
	return known && c.Partition >= 0 && int(c.Partition) < len(t.Partitions) &&
		slices.Equal(t.Partitions[c.Partition].Replicas, []metadata.BrokerID{broker})
}

func keyOf(c replica.Copy) topicpartition.Key {
	return topicpartition.Key{TopicID: c.TopicID, Index: c.Partition}
}

// byPartition indexes one node's copies. Of the two that an interrupted move leaves, it takes the longer.
func byPartition(copies []replica.Copy) map[topicpartition.Key]replica.Copy {
	indexed := make(map[topicpartition.Key]replica.Copy, len(copies))
	for _, c := range copies {
		if other, twice := indexed[keyOf(c)]; !twice || c.Last.EndOffset > other.Last.EndOffset {
			indexed[keyOf(c)] = c
		}
	}
	return indexed
}

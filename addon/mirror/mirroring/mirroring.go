// Package mirroring copies topics from other clusters (docs/operate/mirror.md, and
// docs/develop/decisions/0023-a-mirror-stamps-its-own-leader-epochs.md for the design).
//
// It has two services, which run only while the cluster has a mirror. Every broker's Copier appends the
// source's batches to the partitions that it leads. One broker's Supervisor does everything else: it creates
// and marks the topics, copies configs, offsets, ACLs and schemas, and conducts the stop. They agree through
// the marks in the metadata and the stored state, never through memory, so each can move on its own.
//
// Agreement: the leader stores where each of the source's epochs begins. A source never truncates
// within an epoch, so the logs can part only where that epoch changes or a connection breaks. There the
// leader checks that the source's epoch reaches the last copied offset, and that its batch there is the
// same. Going back finds the common prefix from the same epochs.
//
// Lost markers: compaction removes a marker only after all records of its transaction. So before the
// leader passes a hole with a transaction open, it asks whether the source still has one of those
// records. If not, they were aborted or replaced, and it writes an abort marker into the hole.
//
// State: a mirror's settings are the cluster configs sluice.mirrors.NAME.*, and its phase is the topic
// config sluice.mirror. A leader reads its epoch and the phase from one metadata image, so none copies
// after another has begun to seal.
//
// Rewinds: going back, a rejoin, the repair of a diverged copy and a new copy after missed deletions
// all discard records in the same steps. The supervisor stores a plan and marks the topic, and every
// replica confirms the plan. Until then a pause or a forced stop gives the plan up. Afterwards it must
// be finished, because a replica may have discarded records.
//
// Audit: only the brokers have the source's login, so the supervisor audits. A client asks by a name in
// DescribeConfigs, sluice.mirror.audit.NAME.ID, which stores nothing. A stage and a rejoin are the
// field stage of the spec config.
//
// Credentials share one config with the source's address, so a new address needs the secret again. It
// holds contents, never paths, so a caller cannot make a broker read its files. It may instead name a
// login file (loginFile), which lists the addresses that may get its secrets; a config provider's
// reference would have no such list. Brokers act on what a source says as a super user, which is why
// changing a mirror needs ALTER on the cluster.
package mirroring

import (
	"context"
	"io"
	"net"

	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"

	"sluice/addon/mirror/status"
	"sluice/addon/registry/schemas"
	"sluice/broker/backend"
	"sluice/broker/peer/noderpc"
	"sluice/broker/peer/topiclog"
	"sluice/internal/clock"
	"sluice/protocol/ext/mirror"
	"sluice/protocol/ext/mirror/definition"
	"sluice/replication/metadata"
	"sluice/replication/replica"
)

// Retire deletes the remote segments of the offsets that a partition has discarded. The end is exclusive.
type Retire func(ctx context.Context, t *metadata.Topic, index int32, from, to int64) error

// Options connect the services to their node.
type Options struct {
	Self     metadata.BrokerID
	Image    func() *metadata.Image      // the last that the replicas have applied
	CatchUp  func(context.Context) error // as in service.Options
	Replicas *replica.Set
	State    *topiclog.Table
	Retire   Retire
	// AwaitBrokers is that of addon.Broker.
	AwaitBrokers func(context.Context)
	// Controller and Brokers take the calls in call.go.
	Controller noderpc.Sender
	Brokers    backend.Peers
	// Clients returns clients of this cluster to which no ACL applies. The second is nil without a registry.
	Clients func(context.Context) (*kgo.Client, *schemas.Client, error)
	// Dial reaches a source, below TLS. It is nil for plain TCP.
	Dial    func(ctx context.Context, network, address string) (net.Conn, error)
	Environ []string // locates the Kerberos configuration
	// LoginDir has the login files, or is empty.
	LoginDir string
	// AllowIfNoACL is this node's allow.everyone.if.no.acl.found.
	AllowIfNoACL bool
	Random       io.Reader
	// Clock paces the work and measures the lag. The source keeps real time, so tests do not advance it.
	Clock clock.Clock
	// NowMs is the time of the node's logs.
	NowMs func() int64
	Log   *zap.Logger
}

// Mirrors is a node's pair of services.
type Mirrors struct {
	Copier     *Copiers
	Supervisor *Supervisors
	o          *Options
}

// New returns services that have not started.
func New(o Options) *Mirrors {
	return &Mirrors{Copier: newCopiers(&o), Supervisor: newSupervisors(&o), o: &o}
}

// Needed reports whether a cluster has a mirror.
func Needed(image *metadata.Image) bool { return len(mirror.Names(clusterConfigs(image))) > 0 }

// Apply tells the services that the metadata has changed. It does not block.
func (m *Mirrors) Apply() {
	m.Copier.changed.Notify()
	m.Supervisor.changed.Notify()
}

// Reports describes the mirrors as far as this broker knows them. It has no secrets.
func (m *Mirrors) Reports() []status.Report {
	configs := clusterConfigs(m.o.Image())
	reports := []status.Report{}
	for _, name := range mirror.Names(configs) {
		d, _ := definition.Read(configs, name) // the supervisor reports the error
		r := status.Report{Name: name, Goal: d.Goal, Seeds: d.Source.Seeds, Spec: d.Spec}
		if d.Source.Registry != nil {
			r.Registry = definition.WithoutSecrets(d.Source.Registry.URL)
		}
		m.Copier.report(d, &r)
		m.Supervisor.report(d, &r)
		reports = append(reports, r)
	}
	return reports
}

func clusterConfigs(image *metadata.Image) map[string]string {
	return image.Configs(metadata.ConfigResource{Type: metadata.BrokerResource})
}

func markOf(image *metadata.Image, t *metadata.Topic) mirror.Mark {
	return mirror.MarkIn(image.Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: t.Name}))
}

// markedTopic is a topic with its mark in the same image.
type markedTopic struct {
	*metadata.Topic
	mark mirror.Mark
}

// markedTopics returns a mirror's topics, sorted by name.
func markedTopics(image *metadata.Image, name string) (topics []markedTopic) {
	for t := range image.TopicsFrom("") {
		if mark := markOf(image, t); mark.Mirror == name {
			topics = append(topics, markedTopic{t, mark})
		}
	}
	return topics
}

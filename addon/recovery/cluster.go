package recovery

// This file gathers the view of a cluster.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"sluice/addon/bucket/backup"
	"sluice/addon/doctor/health"
	"sluice/addon/recovery/plan"
	"sluice/client"
	"sluice/client/partitions"
	"sluice/client/quorum"
	"sluice/client/transactions"
	"sluice/protocol/ext/report"
)

// Cluster is the Subject that the brokers serve.
type Cluster struct {
	// Connect returns the client, which the caller closes. It is called for each look, until it has succeeded.
	Connect func(context.Context) (*kgo.Client, error)
	// Unreachable reports whether an error of Connect means that no broker answers, as opposed to a refused
	// login. It may be nil.
	Unreachable func(error) bool
	// Restore sends a request to a broker that has tiered storage.
	Restore func(context.Context, backup.Request) (*backup.Report, error)
	// Stored reads a bucket that the operator has named. It may be nil.
	Stored   func(context.Context) (*backup.Report, error)
	Timeout  time.Duration // of each request to a broker
	Commands plan.Commands
	// Selection has the topics whose deletion the operator wants to undo, and the time to restore to.
	Selection backup.Selection
	// Verify makes the first look read every object that a restore would use.
	Verify bool

	client *kgo.Client // nil until Connect has succeeded
	// The fields below belong to the last look.
	quorum  quorum.Quorum
	choices []partitions.Choice
	topics  []string // those that the plan concerns
	hanging []transactions.Producer

	restored []string // the named topics that this run has restored
	// damage is what a verification has found, and a dry run does not.
	damage []backup.Loss
}

// lossCodes are the findings about damaged data or a broken quorum that no step of a plan repairs.
var lossCodes = []string{"damaged-records", "replicas-diverged", "two-clusters", "voter-unreachable"}

// Plan implements Subject.
func (c *Cluster) Plan(ctx context.Context) (*plan.Plan, error) {
	view := &plan.Cluster{Commands: c.Commands, Only: c.Selection.Topics}
	hasBucket, err := c.look(ctx, view)
	if hasBucket && view.Bucket.Unreadable == "" {
		if err := c.lookAtBucket(ctx, view); err != nil {
			view.Bucket = plan.Bucket{Unreadable: err.Error()}
		}
	}
	if err == nil && !hasBucket && c.Stored != nil {
		view.Stored, err = c.Stored(ctx)
	}
	if err == nil && !hasBucket && view.Unreachable == "" && (!c.Selection.Whole() || !c.Selection.At.IsZero()) {
		err = errors.New("the cluster has no tiered storage to restore from")
	}
	if err := cmp.Or(err, ctx.Err()); err != nil {
		return nil, err
	}
	if view.LogsSettled() {
		c.addGroupsAhead(ctx, view)
		c.addHanging(ctx, view)
	}
	return plan.ForCluster(view), nil
}

// look fills in everything that Kafka's protocol shows.
func (c *Cluster) look(ctx context.Context, view *plan.Cluster) (hasBucket bool, err error) {
	if c.client == nil {
		c.client, err = c.Connect(ctx)
	}
	if err != nil && c.Unreachable != nil && c.Unreachable(err) {
		view.Unreachable = "no broker answers: " + err.Error()
		return false, nil
	}
	if err != nil {
		return false, err
	}
	c.quorum, _, err = quorum.Watch(ctx, c.describeQuorum, allHeard)
	// A broker without a controller serves its last metadata, which would show a healthy cluster.
	if quorum.LacksController(err) || errors.As(err, new(*net.OpError)) {
		view.Unreachable = "no controller is active: " + quorum.NeedsMajority
		return false, nil
	}
	if err != nil {
		return false, err
	}
	seen, err := c.readBrokers(ctx)
	if err != nil {
		return false, err
	}
	view.Down = seen.Fenced
	c.addVoters(view, seen)
	addFindings(view, seen)
	if err := c.addPartitions(ctx, view, seen); err != nil {
		return false, err
	}
	hasBucket = slices.ContainsFunc(seen.Brokers, usesBucket)
	if hasBucket {
		view.Bucket.Unreadable = rejectionIn(seen) // a broker that is asked would retry for minutes
	}
	return hasBucket, nil
}

// usesBucket goes by the configs of a broker without a report, such as one of Apache Kafka.
func usesBucket(b health.Broker) bool {
	if n := b.Node(); n != nil {
		return n.Backup != nil
	}
	return b.Configs[remoteSystemKey] == "true" || b.Configs[storageKey] != ""
}

const (
	remoteSystemKey = "remote.log.storage.system.enable"
	storageKey      = "sluice.tiered.storage"
)

func (c *Cluster) describeQuorum(ctx context.Context) (quorum.Quorum, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	return quorum.Describe(ctx, c.client)
}

// allHeard ends the watch when waiting longer could change nothing. The leader lists the former directory of a
// replaced observer for some minutes.
func allHeard(q quorum.Quorum, lagging quorum.Lagging) bool {
	unheard := func(r quorum.Replica) bool {
		return !slices.ContainsFunc(q.Replicas(), func(same quorum.Replica) bool { return same.ReplicaID == r.ReplicaID && q.KeepsUp(same) })
	}
	return len(lagging) == 0 && !slices.ContainsFunc(q.Observers, unheard)
}

// readBrokers fails if a live broker does not answer, because its disks could have failed.
func (c *Cluster) readBrokers(ctx context.Context) (seen health.Cluster, err error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	const attempt = "list the brokers"
	request := kmsg.NewPtrDescribeClusterRequest()
	request.IncludeFencedBrokers = true
	described, err := request.RequestWith(ctx, c.client)
	if err != nil {
		return seen, client.Failed(attempt, err, "")
	}
	if err := client.Refused(attempt, described.ErrorCode, described.ErrorMessage); err != nil {
		return seen, err
	}
	all, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, c.client) // not kadm's, which may be cached
	if err != nil {
		return seen, client.Failed("describe the topics", err, "")
	}
	seen = health.Cluster{HasController: true, Topics: all.Topics, Quorum: &c.quorum, Now: time.Now(), Brokers: make([]health.Broker, len(all.Brokers))}
	for _, b := range described.Brokers {
		if b.IsFenced {
			seen.Fenced = append(seen.Fenced, b.NodeID)
		}
	}
	reading := health.Reading{Configs: true, MoreConfigs: []string{remoteSystemKey, storageKey}, Contacts: true, Directories: true}
	var asking errgroup.Group
	for i, b := range all.Brokers {
		asking.Go(func() (err error) {
			seen.Brokers[i], err = health.ReadBroker(ctx, c.client.Broker(int(b.NodeID)), b.NodeID, reading)
			return client.Failed(fmt.Sprintf("describe broker %d", b.NodeID), err, "")
		})
	}
	return seen, asking.Wait()
}

func (c *Cluster) addVoters(view *plan.Cluster, seen health.Cluster) {
	q := c.quorum
	for _, v := range q.CurrentVoters {
		view.Voters = append(view.Voters, plan.Member{ID: v.ReplicaID, Directory: v.ReplicaDirectoryID, KeepsUp: q.KeepsUp(v)})
	}
	if len(q.CurrentVoters) == 0 || q.CurrentVoters[0].ReplicaDirectoryID == [16]byte{} { // static voters cannot change
		return
	}
	view.Unheard = unheardControllers(seen)
	addresses := controllerAddresses(seen)
	for _, o := range q.Observers {
		host, digits, _ := net.SplitHostPort(addresses[o.ReplicaID])
		// An observer without a controller's address is a broker.
		if port, err := strconv.ParseUint(digits, 10, 16); err == nil {
			view.Candidates = append(view.Candidates, plan.Member{ID: o.ReplicaID, Directory: o.ReplicaDirectoryID, Host: host, Port: uint16(port), KeepsUp: q.KeepsUp(o)})
		}
	}
	slices.SortStableFunc(view.Candidates, func(a, b plan.Member) int { return cmp.Compare(a.ID, b.ID) })
}

// controllerAddresses returns, by ID, an address at which a broker has reached each controller.
func controllerAddresses(seen health.Cluster) map[int32]string {
	addresses := map[int32]string{}
	for _, b := range seen.Brokers {
		for _, contact := range b.Contacts() {
			if contact.OfVoter() && contact.Fault() == "" {
				addresses[contact.ID] = contact.Address
			}
		}
	}
	return addresses
}

func unheardControllers(seen health.Cluster) []string {
	heard := map[string]bool{}
	for _, b := range seen.Brokers {
		for _, contact := range b.Contacts() {
			if contact.Origin == report.FromBootstrap {
				heard[contact.Address] = heard[contact.Address] || contact.Error == ""
			}
		}
	}
	maps.DeleteFunc(heard, func(_ string, reached bool) bool { return reached })
	return slices.Sorted(maps.Keys(heard))
}

// rejectionIn returns why a broker cannot log in to another, or "".
func rejectionIn(seen health.Cluster) string {
	for _, b := range seen.Brokers {
		for _, contact := range b.Contacts() {
			if contact.Origin == report.FromBrokers && contact.Rejected {
				return fmt.Sprintf("broker %d cannot use the inter-broker listener of broker %d: %s", b.ID, contact.ID, contact.Error)
			}
		}
	}
	return ""
}

func addFindings(view *plan.Cluster, seen health.Cluster) {
	for _, b := range seen.Brokers {
		if slices.ContainsFunc(b.Directories, func(d health.Directory) bool { return d.Err != nil }) {
			view.FailedDisks = append(view.FailedDisks, b.ID)
		}
	}
	slices.Sort(view.FailedDisks)
	for _, f := range health.Check(seen) {
		if slices.Contains(lossCodes, f.Code) {
			view.Findings = append(view.Findings, plan.Finding{Problem: f.Problem, Change: f.Change})
		}
	}
}

func (c *Cluster) addPartitions(ctx context.Context, view *plan.Cluster, seen health.Cluster) (err error) {
	offline := kadm.TopicsSet{}
	visible := map[string]bool{}
	for _, t := range seen.Topics {
		topic := client.Text(t.Topic)
		visible[topic] = true
		for _, p := range t.Partitions {
			catchesUp := func(id int32) bool {
				return !slices.Contains(p.ISR, id) && !slices.Contains(p.OfflineReplicas, id) && !slices.Contains(seen.Fenced, id)
			}
			switch {
			case p.Leader < 0:
				offline.Add(topic, p.Partition)
			case slices.ContainsFunc(p.Replicas, catchesUp):
				view.Lagging = append(view.Lagging, fmt.Sprintf("%s-%d", topic, p.Partition))
			}
		}
	}
	slices.Sort(view.Lagging)
	c.topics = slices.DeleteFunc(slices.Sorted(maps.Keys(visible)), func(topic string) bool { return !view.Concerns(topic) })
	view.Hidden, err = c.hiddenTopics(ctx, seen, visible)
	c.choices = nil
	if err == nil && len(offline) > 0 {
		c.choices, err = partitions.PlanUnclean(ctx, c.client, offline)
	}
	for _, choice := range c.choices {
		e := plan.Election{Topic: choice.Topic, Partition: choice.Partition, Leader: choice.Leader, EndOffset: choice.LogEndOffset, Risk: choice.Loss}
		if choice.Err != nil { // if it has a leader by now, the next look shows whether its replicas follow
			e.Leader = plan.Unknown
		}
		view.Offline = append(view.Offline, e)
	}
	return err
}

// hiddenTopics finds the topics that ACLs leave out of Metadata, which would pass for healthy.
func (c *Cluster) hiddenTopics(ctx context.Context, seen health.Cluster, visible map[string]bool) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	var brokers []int32
	for _, b := range seen.Brokers {
		brokers = append(brokers, b.ID)
	}
	return client.HiddenTopicsOn(ctx, c.client, brokers, func(topic string) bool { return visible[topic] })
}

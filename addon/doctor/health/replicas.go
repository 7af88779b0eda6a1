package health

// The checks that the cluster has enough brokers for the replicas that its configs ask for.

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/ext/report"
)

const (
	minISRConfig        = "min.insync.replicas"
	shareReplicasConfig = "share.coordinator.state.topic.replication.factor"
	startBrokers        = "start the brokers that are down"
	maxAdvisedTopics    = 50 // in one command; the next run names the others
)

// replicaCount is the check that the controller can place as many replicas as a config asks for.
type replicaCount struct {
	config       string
	topic        string // if set, the config matters only until this topic exists
	minISRConfig string // if set, it must be lowered together with config
	severity     Severity
	code, effect string
}

func (r replicaCount) check() check { return check{configs: []string{r.config}, run: r.run} }

func (r replicaCount) run(c Cluster, f *findings) {
	if r.topic != "" && slices.ContainsFunc(c.Topics, func(t kmsg.MetadataResponseTopic) bool { return client.Text(t.Topic) == r.topic }) {
		return
	}
	// The controller places replicas on fenced brokers too, but not on cordoned ones.
	usable := len(slices.DeleteFunc(slices.Clone(c.Brokers), Broker.cordoned)) + len(c.Fenced)
	_, wanted := c.firstAbove(r.config, usable)
	if wanted == 0 {
		return
	}
	has := strconv.Itoa(usable)
	change := fmt.Sprintf("set %s=%d", r.config, max(usable, 1))
	if r.minISRConfig != "" {
		change += fmt.Sprintf(" (and %s no higher)", r.minISRConfig)
	}
	change += ", or start more brokers"
	switch {
	case wanted <= c.registered():
		has += " without a cordon"
		change = "remove a cordon with `sluice cluster drain ID --undo`, or start more brokers"
	case wanted <= len(c.Brokers)+len(c.Down()):
		change = startBrokers
	case c.registered() == 1:
		change += "; for development, Sluice also has " + capConfig + "=true"
	}
	f.add(r.severity, r.code, fmt.Sprintf("%s is %d and the cluster has %s, so %s", r.config, wanted, has, r.effect), change)
}

// checkMinISR compares the brokers' default with the live brokers, because only those can be in sync.
func checkMinISR(c Cluster, f *findings) {
	live := len(c.Brokers)
	b, wanted := c.firstAbove(minISRConfig, live)
	if wanted == 0 {
		return
	}
	severity, effect := Error, "writes with acks=all (most clients' default) are rejected"
	change := fmt.Sprintf("set %s=%d, or start more brokers", minISRConfig, live)
	switch {
	case len(c.Down()) > 0:
		change = c.restoreReplicas()
	case b.capsMinISR():
		severity, effect = Warning, "writes with acks=all are acknowledged with fewer copies than that"
	}
	f.add(severity, "min-insync-replicas", fmt.Sprintf("%s is %d and the cluster has %d, so %s", minISRConfig, wanted, live, effect), change)
}

// capsMinISR reports whether the broker is known to require no more replicas in sync than a partition
// has. That holds for Sluice, and for the releases of Kafka that have a share coordinator.
func (b Broker) capsMinISR() bool {
	return report.InstanceID.In(b.Configs) != "" || b.Configs[shareReplicasConfig] != ""
}

// checkUnderMinISR asks the leaders, which also know each topic's own min.insync.replicas.
func checkUnderMinISR(c Cluster, f *findings) {
	var all report.UnderMinISR
	for _, b := range c.Brokers {
		led := report.OfUnderMinISR.In(b.Configs)
		all.Count += led.Count
		all.First, all.Internal = append(all.First, led.First...), append(all.Internal, led.Internal...)
	}
	if all.Count > 0 {
		change := c.restoreReplicas()
		if len(c.Fenced) > 0 {
			change += "; to go on with a single copy, run `sluice config set topic TOPIC min.insync.replicas=1` for each, and delete that config afterwards"
		}
		f.add(Error, "under-min-isr", counted(all.Count, "has", "have")+
			" fewer replicas in sync than min.insync.replicas, so writes with acks=all are rejected: "+some(all.First)+stopped(all.Internal), change)
	}
}

// stopped continues a finding with what needs those of the topics that are internal.
func stopped(topics []string) (text string) {
	for _, row := range []struct{ topic, users string }{
		{owntopic.Offsets, "consumer groups and queues"}, {owntopic.Transactions, "transactions"}, {owntopic.ShareState, "queues and share groups"},
		{owntopic.Schemas, "new schemas"}, {owntopic.Catalog, "uploads to the bucket"}, {owntopic.ServiceState, "the brokers' services"},
	} {
		if slices.Contains(topics, row.topic) {
			text += fmt.Sprintf("; %s stops %s", row.topic, row.users)
		}
	}
	return text
}

// restoreReplicas returns the next step for partitions with too few in-sync replicas.
func (c Cluster) restoreReplicas() string {
	var former, tooWide []string
	for _, id := range c.Down() {
		former = append(former, itoa(id))
	}
	usable := len(slices.DeleteFunc(slices.Clone(c.Brokers), Broker.cordoned))
	for _, t := range c.Topics {
		if slices.ContainsFunc(t.Partitions, func(p kmsg.MetadataResponseTopicPartition) bool {
			return len(p.Replicas) > usable && slices.ContainsFunc(p.Replicas, func(id int32) bool { return !c.isLive(id) })
		}) {
			tooWide = append(tooWide, client.Text(t.Topic))
		}
	}
	switch {
	case former == nil:
		return "find out why the replicas lag"
	case len(c.Fenced) > 0:
		return startBrokers + ", or run `sluice cluster unregister ID` for each that is gone for good"
	case tooWide != nil: // a drain would refuse
		slices.Sort(tooWide)
		return fmt.Sprintf("start or replace the missing brokers (%s), or run `sluice cluster reassign start %s --replicas %d`",
			some(former), strings.Join(tooWide[:min(len(tooWide), maxAdvisedTopics)], " "), max(usable, 1))
	}
	return fmt.Sprintf("start the missing brokers, or run `sluice cluster drain %s`", strings.Join(former, " "))
}

// firstAbove returns the first broker whose config asks for more replicas than limit, and that
// number, or 0. The same config on other brokers would be the same finding.
func (c Cluster) firstAbove(config string, limit int) (Broker, int) {
	for _, b := range c.Brokers {
		if wanted, _ := strconv.Atoi(b.Configs[config]); wanted > limit && !b.capsReplicas() { // 0 if unknown
			return b, wanted
		}
	}
	return Broker{}, 0
}

func (c Cluster) registered() int { return len(c.Brokers) + len(c.Fenced) }

// Down returns the sorted IDs of the brokers that are fenced, or that have a replica and are not live.
func (c Cluster) Down() []int32 {
	ids := slices.Clone(c.Fenced)
	for _, t := range c.Topics {
		for _, p := range t.Partitions {
			ids = append(ids, p.Replicas...)
		}
	}
	slices.Sort(ids)
	return slices.DeleteFunc(slices.Compact(ids), c.isLive)
}

func (c Cluster) isLive(id int32) bool {
	return slices.ContainsFunc(c.Brokers, func(b Broker) bool { return b.ID == id })
}

package kafkatool

import (
	"cmp"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var (
	namedOffsets    = map[string]kgo.Offset{"earliest": kgo.NewOffset().AtStart(), "latest": kgo.NewOffset().AtEnd()}
	isolationLevels = map[string]kgo.IsolationLevel{"read_uncommitted": kgo.ReadUncommitted(), "read_committed": kgo.ReadCommitted()}
)

// assignorPackage holds the classes of partition.assignment.strategy.
const assignorPackage = "org.apache.kafka.clients.consumer."

var assignors = map[string]func() kgo.GroupBalancer{
	"RangeAssignor": kgo.RangeBalancer, "RoundRobinAssignor": kgo.RoundRobinBalancer,
	"StickyAssignor": kgo.StickyBalancer, "CooperativeStickyAssignor": kgo.CooperativeStickyBalancer,
}

// takeStart consumes auto.offset.reset. none is valid only for a member of a group.
func takeStart(s settings, now time.Time, inGroup bool) (kgo.Offset, error) {
	policy := s.take("auto.offset.reset", "latest")
	if text, ok := strings.CutPrefix(policy, "by_duration:"); ok {
		ago, err := parseISODuration(text)
		return kgo.NewOffset().AfterMilli(max(now.Add(-ago).UnixMilli(), 0)), err
	}
	if start, ok := namedOffsets[strings.ToLower(policy)]; ok {
		return start, nil
	}
	if policy == "none" && inGroup {
		return kgo.NewOffset().AtCommitted(), nil
	}
	return kgo.Offset{}, fmt.Errorf("auto.offset.reset=%s: want earliest, latest, by_duration:PnDTnHnMnS or, with a group, none", policy)
}

// takeMembership consumes the properties of a group's member.
func takeMembership(s settings, group string) ([]kgo.Opt, error) {
	serverSide, protocolErr := takeChoice(s, "group.protocol", "classic", map[string]bool{"classic": false, "consumer": true})
	remote, remoteErr := takeChoice(s, "group.remote.assignor", "uniform", map[string]string{"uniform": "CooperativeStickyAssignor", "range": "RangeAssignor"})
	sessionMs, sessionErr := s.takeCount("session.timeout.ms", 45_000)
	heartbeatMs, heartbeatErr := s.takeCount("heartbeat.interval.ms", 3000)
	if err := cmp.Or(protocolErr, remoteErr, sessionErr, heartbeatErr); err != nil {
		return nil, err
	}
	options := []kgo.Opt{
		kgo.ConsumerGroup(group), kgo.AutoCommitMarks(), kgo.BlockRebalanceOnPoll(),
		kgo.SessionTimeout(milliseconds(sessionMs)), kgo.HeartbeatInterval(milliseconds(heartbeatMs)),
	}
	if instance := s.take("group.instance.id", ""); instance != "" {
		options = append(options, kgo.InstanceID(instance))
	}
	// The default is Java's, so that the tool shares an assignor with the members of a Java application.
	classes := cmp.Or(s.take("partition.assignment.strategy", ""), "RangeAssignor,CooperativeStickyAssignor")
	if serverSide {
		classes = remote
		options = append(options, kgo.ServerSideBalancer())
	}
	var balancers []kgo.GroupBalancer
	for _, class := range splitList(classes) {
		balancer, ok := assignors[strings.TrimPrefix(class, assignorPackage)]
		if !ok {
			return nil, fmt.Errorf("partition.assignment.strategy: %s is not one of Kafka's assignors, and Java classes cannot be loaded", class)
		}
		balancers = append(balancers, balancer())
	}
	return append(options, kgo.Balancers(balancers...)), nil
}

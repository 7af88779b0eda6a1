package doctor

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/acl"
)

// readQuorum adds the active controller's findings, and how far its clock is ahead of this machine's.
// It uses the quorum leader's own caught-up timestamp (KIP-836), the only clock that the protocol
// exposes without producing a record.
func (a *answer) readQuorum(ctx context.Context, b *kgo.Broker) {
	partition := kmsg.NewDescribeQuorumRequestTopicPartition()
	topic := kmsg.DescribeQuorumRequestTopic{Topic: "__cluster_metadata"}
	topic.Partitions = append(topic.Partitions, partition)
	request := kmsg.NewPtrDescribeQuorumRequest()
	request.Topics = append(request.Topics, topic)
	asked := time.Now()
	response, err := b.Request(ctx, request)
	between := asked.Add(time.Since(asked) / 2)
	quorum, ok := response.(*kmsg.DescribeQuorumResponse)
	if err != nil || !ok || len(quorum.Topics) != 1 || len(quorum.Topics[0].Partitions) != 1 {
		return
	}
	a.unprivileged = acl.UnprivilegedIn(quorum)
	p := quorum.Topics[0].Partitions[0]
	for _, replica := range append(p.CurrentVoters, p.Observers...) {
		if replica.ReplicaID == p.LeaderID && replica.LastCaughtUpTimestamp > 0 {
			a.clockAhead, a.clockKnown = time.UnixMilli(replica.LastCaughtUpTimestamp).Sub(between), true
		}
	}
}

const (
	// maxClockSkew is the largest clock skew that causes no warning.
	maxClockSkew = time.Minute
	// maxTimestampSkew is the default of message.timestamp.after.max.ms.
	maxTimestampSkew = time.Hour
)

// clock checks the controller's clock as a proxy for the brokers'.
func (d *diagnosis) clock() {
	a := d.report.Asked.answer
	const change = "synchronize both clocks with NTP"
	switch ahead := a.clockAhead; {
	case ahead < -maxTimestampSkew:
		d.add(failure, "clock", fmt.Sprintf("the clock of controller %d is %s behind this machine's: brokers with that time reject records produced here", a.controller, -ahead.Round(time.Second)), change)
	case ahead < -maxClockSkew:
		d.add(warning, "clock", fmt.Sprintf("the clock of controller %d is %s behind this machine's, so records produced here have future timestamps", a.controller, -ahead.Round(time.Second)), change)
	case ahead > maxClockSkew:
		d.add(warning, "clock", fmt.Sprintf("the clock of controller %d is %s ahead of this machine's, so records produced here look older and expire early", a.controller, ahead.Round(time.Second)), change)
	}
}

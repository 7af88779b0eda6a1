package doctor

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/doctor/health"
	"sluice/client/quorum"
	"sluice/cmd/sluice/internal/cli/connect"
	nodereport "sluice/protocol/ext/report"
)

// readQuorum adds the quorum, and how far the active controller's clock is ahead of this machine's.
// It uses the quorum leader's own caught-up timestamp (KIP-836), the only clock that Kafka's protocol
// exposes without producing a record.
func (a *answer) readQuorum(ctx context.Context, b *kgo.Broker) {
	asked := time.Now()
	q, err := quorum.Describe(ctx, b)
	if err != nil {
		a.lacksController = quorum.LacksController(err) || connect.TimedOut(err) // the socket may time out before ctx
		return
	}
	a.quorum = &q
	if nowMs := q.Leader().LastCaughtUpTimestamp; nowMs > 0 {
		a.clockAhead, a.clockKnown = time.UnixMilli(nowMs).Sub(asked.Add(time.Since(asked)/2)), true
	}
}

// voters is empty if the quorum could not be read.
func (a *answer) voters() (all []nodereport.Voter) {
	if a.quorum == nil {
		return nil
	}
	for _, v := range a.quorum.CurrentVoters {
		all = append(all, nodereport.NewVoter(v.ReplicaID, v.ReplicaDirectoryID))
	}
	return all
}

// maxTimestampSkew is the default of message.timestamp.after.max.ms.
const maxTimestampSkew = time.Hour

// clock compares the controller's clock with this machine's. Package health compares the nodes' clocks.
func (d *diagnosis) clock() {
	a := d.report.Asked.answer
	const change = "synchronize both clocks with NTP"
	switch ahead := a.clockAhead; {
	case ahead < -maxTimestampSkew:
		d.add(failure, "clock", fmt.Sprintf("the clock of controller %d is %s behind this machine's: brokers with that time reject records produced here", a.controller, -ahead.Round(time.Second)), change)
	case ahead < -health.MaxClockSkew:
		d.add(warning, "clock", fmt.Sprintf("the clock of controller %d is %s behind this machine's, so records produced here have future timestamps", a.controller, -ahead.Round(time.Second)), change)
	case ahead > health.MaxClockSkew:
		d.add(warning, "clock", fmt.Sprintf("the clock of controller %d is %s ahead of this machine's, so records produced here look older and expire early", a.controller, ahead.Round(time.Second)), change)
	}
}

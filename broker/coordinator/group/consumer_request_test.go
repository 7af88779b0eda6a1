package group

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
)

// shortRequest returns a heartbeat without the fields that have not changed.
func (c *consumer) shortRequest() *ConsumerHeartbeatRequest {
	req := c.request()
	req.ConsumerGroupHeartbeatRequest = &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: "g", MemberID: c.id, MemberEpoch: c.epoch, RebalanceTimeoutMillis: unchangedTimeout,
	}
	return req
}

func TestRefusal_ChecksTheFieldsOfEachKindOfHeartbeat(t *testing.T) {
	type request = *ConsumerHeartbeatRequest
	const member = 5 // an epoch
	invalid := kerr.InvalidRequest
	withoutIDInV0 := func(r request) { r.Version, r.MemberID = 0, "" }
	for name, c := range map[string]struct {
		epoch  int32
		change func(request)
		want   *kerr.Error
	}{
		"blank member ID":               {joinEpoch, func(r request) { r.MemberID = " " }, invalid},
		"v0 join without an ID":         {joinEpoch, withoutIDInV0, nil},
		"v0 heartbeat without an ID":    {member, withoutIDInV0, invalid},
		"v0 leave without an ID":        {leaveEpoch, withoutIDInV0, invalid},
		"empty group ID":                {member, func(r request) { r.Group = "" }, invalid},
		"empty instance ID":             {member, func(r request) { r.InstanceID = new("") }, invalid},
		"empty rack":                    {member, func(r request) { r.RackID = new("") }, invalid},
		"short heartbeat":               {member, func(r request) { *r = *(&consumer{id: "x", epoch: member}).shortRequest() }, nil},
		"join without a timeout":        {joinEpoch, func(r request) { r.RebalanceTimeoutMillis = unchangedTimeout }, invalid},
		"join with null partitions":     {joinEpoch, func(r request) { r.Topics = nil }, invalid},
		"join with partitions":          {joinEpoch, func(r request) { r.Topics = make(ownership, 1) }, invalid},
		"join with only topic names":    {joinEpoch, func(r request) { r.SubscribedTopicRegex = nil }, nil},
		"join with only a regex":        {joinEpoch, func(r request) { r.SubscribedTopicNames = nil }, nil},
		"join without a subscription":   {joinEpoch, func(r request) { r.SubscribedTopicNames, r.SubscribedTopicRegex = nil, nil }, invalid},
		"static leave":                  {staticLeaveEpoch, func(r request) { r.InstanceID = new("i") }, nil},
		"static leave without instance": {staticLeaveEpoch, func(request) {}, invalid},
		"unknown negative epoch":        {-3, func(request) {}, invalid},
		"as many topics as allowed":     {member, func(r request) { r.SubscribedTopicNames = make([]string, maxSubscribedTopics) }, nil},
		"unknown assignor":              {member, func(r request) { r.ServerAssignor = new("sticky") }, kerr.UnsupportedAssignor},
		"leave with an invalid regex":   {leaveEpoch, func(r request) { r.SubscribedTopicRegex = new("(") }, nil},
	} {
		t.Run(name, func(t *testing.T) {
			req := (&consumer{id: "x", epoch: c.epoch}).request()
			c.change(req)
			var code int16
			if refusal := req.Refusal([]string{"uniform"}); refusal != nil {
				code = refusal.ErrorCode
			}
			newHarness(t).wantCode(code, c.want)
		})
	}
}

func TestApplyTo_KeepsTheFieldsThatAHeartbeatOmits(t *testing.T) {
	x := onA("x")
	joined := x.request().applyTo(logrecord.ConsumerMember{})
	if got := x.shortRequest().applyTo(joined); !reflect.DeepEqual(got, joined) || got.RebalanceTimeoutMs != 20_000 {
		t.Errorf("got %+v, want %+v", got, joined)
	}
}

package pipeline

import (
	"regexp"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/broker/api/refusal"
	"sluice/internal/clock"
)

// A new API must be in unattendedOf, or have a reason here.
func TestUnattended_CoversEveryAPI(t *testing.T) {
	administrative := regexp.MustCompile(`^(Describe|List|Create|Delete|Alter|IncrementalAlter|Elect|Update|Unregister|Add.*Voter|Remove|OffsetDelete)|Describe$|DelegationToken$`)
	ofNodes := regexp.MustCompile(`ShareGroupState|^WriteTxnMarkers$`)
	others := []kmsg.Key{
		kmsg.Metadata, kmsg.SASLHandshake, kmsg.SASLAuthenticate, // their handlers report
		// The client loses nothing.
		kmsg.ApiVersions, kmsg.LeaveGroup, kmsg.GetTelemetrySubscriptions, kmsg.PushTelemetry, kmsg.StreamsGroupTopologyDescriptionUpdate,
	}
	for _, row := range indexRows(AllRows(), BrokerListener) {
		if row == nil || row.Key > kmsg.MaxKey || unattendedOf(row.NewRequest()).kind != "" {
			continue
		}
		if !administrative.MatchString(row.Name) && !ofNodes.MatchString(row.Name) && !slices.Contains(others, kmsg.Key(row.Key)) {
			t.Errorf("the errors of %s are not reported", row.Name)
		}
	}
}

func TestReportErrors(t *testing.T) {
	for _, test := range []struct {
		name, clientID string
		key            kmsg.Key
		err            *kerr.Error
		reported       bool
		want           int
	}{
		{name: "a refusal", key: kmsg.Heartbeat, err: kerr.GroupIDNotFound, want: 1},
		{name: "of a command", clientID: "sluice", key: kmsg.Heartbeat, err: kerr.GroupIDNotFound},
		{name: "of a node", clientID: "broker-2-fetcher", key: kmsg.Heartbeat, err: kerr.GroupIDNotFound},
		{name: "that the handler has reported", key: kmsg.Heartbeat, err: kerr.GroupIDNotFound, reported: true},
		{name: "of an administrative API", key: kmsg.DeleteGroups, err: kerr.GroupIDNotFound},
		{name: "a new group", key: kmsg.OffsetFetch, err: kerr.GroupIDNotFound},
		{name: "a first join", key: kmsg.JoinGroup, err: kerr.MemberIDRequired},
		{name: "a member that joins again", key: kmsg.Heartbeat, err: kerr.UnknownMemberID},
	} {
		h := &Pipeline{Refusals: refusal.NewLog(zap.NewNop(), clock.System())}
		c := &Context{pipeline: h, origin: originNetwork, ClientID: test.clientID, Key: test.key.Int16()}
		c.reported.Store(test.reported)
		noteUnattended(c, inbound{request: test.key.Request()})
		reportErrors(c, Respond(&kmsg.HeartbeatResponse{ErrorCode: test.err.Code}), replyPath{})
		if got := h.Refusals.Recent().Latest; len(got) != test.want {
			t.Errorf("%s: got %v", test.name, got)
		}
	}
}

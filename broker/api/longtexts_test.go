package api

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest/apitest"
	"sluice/broker/server"
	"sluice/protocol/codec"
)

// A member id contains the client id, which can have the maximum string length. A member whose id
// would be too long for the log is rejected.
func TestJoinGroup_LongNames(t *testing.T) {
	w := newGroupsWorld(t, nil)
	s := &groupScript{t: t, address: w.serve(), prefix: "long"}
	find := kmsg.NewPtrFindCoordinatorRequest()
	find.CoordinatorKey = "g"
	s.dial("").send(find)() // creates __consumer_offsets
	w.awaitLoaded()
	for _, static := range []bool{false, true} {
		for _, test := range []struct {
			bytes int
			want  *kerr.Error
		}{{codec.MaxStringBytes - 37, nil}, {codec.MaxStringBytes - 36, kerr.InvalidRequest}, {codec.MaxStringBytes, kerr.InvalidRequest}} {
			name, clientID := strings.Repeat("n", test.bytes), "client"
			join := kmsg.NewPtrJoinGroupRequest()
			join.Group, join.ProtocolType, join.SessionTimeoutMillis, join.RebalanceTimeoutMillis = "g", "consumer", 10_000, 10_000
			join.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range"}}
			if join.SetVersion(3); static {
				join.SetVersion(5)
				join.InstanceID = &name
			} else {
				clientID = name
			}
			client := s.dial(clientID)
			joined := client.send(join)().(*kmsg.JoinGroupResponse)
			if code := kerr.ErrorForCode(joined.ErrorCode); test.want == nil && code != nil || test.want != nil && code != test.want {
				t.Errorf("a name of %d bytes, static: %v: %v, want %v", test.bytes, static, code, test.want)
			}
			describe := kmsg.NewPtrDescribeGroupsRequest()
			describe.Groups = []string{"g"}
			if got := client.send(describe)().(*kmsg.DescribeGroupsResponse).Groups[0]; len(got.Members) > 1 || len(got.Members) == 1 && len(got.Members[0].MemberID) != codec.MaxStringBytes {
				t.Errorf("after a name of %d bytes, static: %v: %d members", test.bytes, static, len(got.Members))
			}
			if test.want == nil {
				leave := kmsg.NewPtrLeaveGroupRequest()
				leave.Group, leave.MemberID = "g", joined.MemberID
				if left := client.send(leave)().(*kmsg.LeaveGroupResponse); left.ErrorCode != 0 {
					t.Fatalf("leave: error %d", left.ErrorCode)
				}
			}
		}
	}
}

// A response that cannot be encoded closes only its own connection.
func TestDispatch_UnencodableResponse(t *testing.T) {
	h := frontHandlers()
	h.Features[1].Name = strings.Repeat("x", codec.MaxStringBytes+1) // listed from version 3
	dial := apitest.Serve(t, h, server.Limits{})
	bystander, asking := dial(), dial()
	asking.Send(kmsg.ApiVersions, 3, 1, apitest.ApiVersionsBody(3, nil))
	if !asking.Closed() {
		t.Error("the connection is not closed")
	}
	bystander.Send(kmsg.ApiVersions, 0, 1, apitest.ApiVersionsBody(0, nil))
	bystander.ApiVersionsResponse(0, 1)
}

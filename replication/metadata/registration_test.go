package metadata

import (
	"math"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
)

// registration is a valid request of a new incarnation of a broker, which claims no clean shutdown.
func registration(m *Machine, id BrokerID) *kmsg.BrokerRegistrationRequest {
	req := &kmsg.BrokerRegistrationRequest{
		Version: 3, BrokerID: int32(id), ClusterID: m.settings.ClusterID, IncarnationID: testID('i', 999),
		LogDirs: [][16]byte{testID('d', 999)}, PreviousBrokerEpoch: -1,
	}
	for _, f := range Served(allFeatures) {
		req.Features = append(req.Features, kmsg.BrokerRegistrationRequestFeature{Name: f.Name, MaxSupportedVersion: f.Max})
	}
	return req
}

func refusal(t *testing.T, m *Machine, req *kmsg.BrokerRegistrationRequest) (string, bool) {
	result := planned(t, m, RegisterBroker(req))
	return code(result.Response.(*kmsg.BrokerRegistrationResponse).ErrorCode), result.Rivalled != nil
}

func TestRegisterBroker_Refuses(t *testing.T) {
	type request = kmsg.BrokerRegistrationRequest
	for name, test := range map[string]struct {
		change func(*request)
		want   string
	}{
		"nothing":                    {func(*request) {}, "ok"},
		"a ZooKeeper broker":         {func(r *request) { r.IsMigratingZkBroker = true }, "BROKER_ID_NOT_REGISTERED"},
		"only later versions":        {func(r *request) { r.Features[0].MinSupportedVersion = math.MaxInt16 }, "UNSUPPORTED_VERSION"},
		"a reserved directory":       {func(r *request) { r.LogDirs[0] = DirectoryLost }, "INVALID_REGISTRATION"},
		"a directory twice":          {func(r *request) { r.LogDirs = append(r.LogDirs, r.LogDirs[0]) }, "INVALID_REGISTRATION"},
		"another broker's":           {func(r *request) { r.LogDirs[0] = testID('d', 21) }, "INVALID_REGISTRATION"},
		"another cluster's broker 2": {func(r *request) { r.BrokerID, r.ClusterID = 2, "other" }, "INCONSISTENT_CLUSTER_ID"},
		"the id of a fenced broker":  {func(r *request) { r.BrokerID = 4 }, "DUPLICATE_BROKER_REGISTRATION"},
	} {
		m := ledBy(t, 1)
		req := registration(m, 7)
		test.change(req)
		got, rivalled := refusal(t, m, req)
		expect(t, name, got, test.want)
		expect(t, name+": rivalled", rivalled, false)
	}
}

func TestRegistrations_FollowTheMetadataVersion(t *testing.T) {
	for level, want := range map[int16]string{levelDirectories - 1: "ok", levelDirectories: "INVALID_REGISTRATION"} {
		m := newACLMachine(t, level).Machine
		req := registration(m, 7)
		req.LogDirs = nil
		got, _ := refusal(t, m, req)
		expect(t, level, got, want)
	}
	for level, want := range map[int16]bool{LevelControllerRegistration - 1: false, LevelControllerRegistration: true} {
		_, err := newACLMachine(t, level).Plan(ControllerRegistration(&kmsg.ControllerRegistrationRequest{}), 0)
		expect(t, level, err == nil, want)
	}
}

// A broker that may have lost records, or is gone, must not be elected from the ELR.
func TestELR_LosesABrokerThatStoppedUncleanly(t *testing.T) {
	eligible := func() *Machine {
		m := withPartition(t, Partition{Replicas: brokers(1, 4), ISR: brokers(1), Leader: 1})
		r := logrecord.NewPartitionChangeRecord()
		r.TopicID, r.PartitionID, r.EligibleLeaderReplicas = testID('t', 1), 0, []int32{4}
		replay(t, m, &logrecord.FeatureLevelRecord{Name: FeatureELR, FeatureLevel: 1}, r)
		delete(m.sessions, 4)
		return m
	}
	for version, want := range map[int16]int{2: 2, 3: 1} { // before version 3, a request cannot claim a clean shutdown
		m := eligible()
		before, _ := m.next.broker(4)
		req := registration(m, 4)
		req.Version, req.PreviousBrokerEpoch = version, int64(before.Epoch)
		expect(t, version, len(planned(t, m, RegisterBroker(req)).Records), want)
	}
	expect(t, "unregistered", len(planned(t, eligible(), UnregisterBroker(&kmsg.UnregisterBrokerRequest{BrokerID: 4})).Records), 2)

	m := eligible()
	replay(t, m, &logrecord.FeatureLevelRecord{Name: FeatureELR})
	expect(t, "with the feature turned off", len(planned(t, m, RegisterBroker(registration(m, 4))).Records), 1)
}

// The leader is shutting down, so any change of the partition would also elect another.
func TestRegisterBroker_LeavesThePartitionsOfOthersAlone(t *testing.T) {
	m := withPartition(t, Partition{Replicas: brokers(5, 1), ISR: brokers(5, 1), Leader: 5})
	replay(t, m, &logrecord.FeatureLevelRecord{Name: FeatureELR, FeatureLevel: 1})
	expect(t, "records", len(planned(t, m, RegisterBroker(registration(m, 7))).Records), 1)
}

// A replica without a directory would pass for that of a voter that has yet to start.
func TestUnregisterBroker_GivesItsReplicasADirectory(t *testing.T) {
	first, second := testID('d', 31), testID('d', 32)
	for name, test := range map[string]struct {
		ofBroker        []uuid.UUID
		ofReplica, want uuid.UUID
	}{
		"unassigned":          {[]uuid.UUID{first, second}, DirectoryUnassigned, first},
		"assigned":            {[]uuid.UUID{first, second}, second, second},
		"the broker has none": {nil, DirectoryUnassigned, DirectoryUnassigned},
	} {
		m, r := ledBy(t, 1), logrecord.NewPartitionChangeRecord()
		r.TopicID, r.PartitionID, r.Directories = testID('t', 1), 0, []uuid.UUID{testID('d', 11), testID('d', 21), test.ofReplica}
		replay(t, m, &logrecord.RegisterBrokerRecord{BrokerID: 3, LogDirs: test.ofBroker}, r)
		replay(t, m, planned(t, m, UnregisterBroker(&kmsg.UnregisterBrokerRequest{BrokerID: 3})).Records...)
		topic, _ := m.next.topic("t")
		expect(t, name, topic.Partitions[0].Directories[2], test.want)
	}
}

func TestReplay_ANewIncarnationEndsTheSession(t *testing.T) {
	m := ledBy(t, 1)
	before, _ := m.next.broker(2)
	replay(t, m, &logrecord.RegisterBrokerRecord{BrokerID: 2, IncarnationID: before.IncarnationID}, &logrecord.RegisterBrokerRecord{BrokerID: 3})
	expect(t, "broker 2 has a session", m.sessions[2] != nil, true)
	expect(t, "broker 3 has a session", m.sessions[3] != nil, false)
}

func TestRegisterBroker_ReplacesItsOverduePredecessor(t *testing.T) {
	const refused = "DUPLICATE_BROKER_REGISTRATION"
	for name, test := range map[string]struct {
		directory           uuid.UUID
		overdueMs, silentMs int64
		want                string
	}{
		"a restart":                      {testID('d', 21), 100, 100, "ok"},
		"a copy beside the original":     {testID('d', 21), 100, 99, refused},
		"another process with the id":    {testID('d', 999), 100, 100, refused},
		"only the session is to be used": {testID('d', 21), 0, 100, refused},
	} {
		m := ledBy(t, 1)
		m.settings.SessionTimeoutMs = 1000
		if test.overdueMs > 0 {
			m.settings.HasEnded = func(_ *Broker, silentMs int64) bool { return silentMs >= test.overdueMs }
		}
		req := registration(m, 2)
		req.LogDirs[0] = test.directory
		result, _ := RegisterBroker(req)(m, m.sessions[2].contactMs+test.silentMs)
		expect(t, name, code(result.Response.(*kmsg.BrokerRegistrationResponse).ErrorCode), test.want)

		req.Listeners = []kmsg.BrokerRegistrationRequestListener{{Name: "PLAINTEXT", Host: "another"}}
		result, _ = RegisterBroker(req)(m, m.sessions[2].contactMs+test.silentMs)
		expect(t, name+", on another host", code(result.Response.(*kmsg.BrokerRegistrationResponse).ErrorCode), refused)
	}
}

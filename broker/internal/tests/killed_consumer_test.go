package tests

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

// A manualMember of the classic group g sends only what a test tells it to, so closing its client
// is like killing its process.
type manualMember struct {
	*brokertest.Cluster
	client     *kgo.Client
	id         string
	instanceID *string
	generation int32
}

func newManualMember(c *brokertest.Cluster, instanceID *string) *manualMember {
	m := &manualMember{Cluster: c, client: c.Client(kgo.RequestRetries(0)), instanceID: instanceID}
	if instanceID == nil {
		c.Equal(m.join(c.Context()), kerr.MemberIDRequired.Error())
	}
	return m
}

func (m *manualMember) join(ctx context.Context) error {
	request := kmsg.JoinGroupRequest{
		Group: "g", MemberID: m.id, InstanceID: m.instanceID, SessionTimeoutMillis: 45_000, RebalanceTimeoutMillis: 300_000,
		ProtocolType: "test", Protocols: []kmsg.JoinGroupRequestProtocol{{Name: "p"}},
	}
	response, err := request.RequestWith(ctx, m.client)
	if err != nil {
		return err
	}
	m.id, m.generation = response.MemberID, response.Generation
	return kerr.ErrorForCode(response.ErrorCode)
}

func (m *manualMember) joinAndSync() {
	m.Must(m.join(m.Context()))
	request := kmsg.SyncGroupRequest{
		Group: "g", MemberID: m.id, InstanceID: m.instanceID, Generation: m.generation, ProtocolType: new("test"), Protocol: new("p"),
	}
	m.Must(request.RequestWith(m.Context(), m.client))
}

func (m *manualMember) heartbeat() error {
	_, err := (&kmsg.HeartbeatRequest{Group: "g", MemberID: m.id, Generation: m.generation}).RequestWith(m.Context(), m.client)
	return err
}

func (m *manualMember) kill() { m.client.Close() }

func (m *manualMember) isMember() bool {
	response, err := (&kmsg.DescribeGroupsRequest{Groups: []string{"g"}}).RequestWith(m.Context(), m.Kafka)
	m.Must(err)
	return slices.ContainsFunc(response.Groups[0].Members, func(d kmsg.DescribeGroupsResponseGroupMember) bool { return d.MemberID == m.id })
}

func startGroupCoordinator(c *brokertest.Cluster) {
	c.Must(c.Admin.FetchOffsets(c.Context(), "g"))
}

func TestClassicGroup_DropsOnlyAKilledMemberEarly(t *testing.T) {
	t.Parallel()
	kill := (*manualMember).kill
	for name, test := range map[string]struct {
		config     broker.Config
		instanceID *string
		event      func(*manualMember)
		dropped    bool
	}{
		"killed": {event: kill, dropped: true},
		"killed long before a successor joins": {dropped: true, event: func(m *manualMember) {
			m.kill()
			m.Pass(20 * time.Second)
			m.Equal(m.isMember(), "true")
		}},
		"at a breakpoint": {event: func(*manualMember) {}},
		"static":          {event: kill, instanceID: new("a")},
		"turned off":      {event: kill, config: broker.Config{Overrides: map[string]string{"sluice.group.disconnect.grace.ms": "0"}}},
		"kafka profile":   {event: kill, config: broker.Config{AutoFormat: true, Listen: "localhost:9092", Overrides: map[string]string{"offsets.topic.replication.factor": "1"}}},
		"reconnected": {event: func(m *manualMember) {
			m.kill()
			go newManualMember(m.Cluster, nil).join(m.Context())
			m.Pass(3 * time.Second)
			m.client = m.Client()
			m.Must(m.heartbeat())
		}},
		"disconnected by a fault": {event: func(m *manualMember) {
			m.Must(m.heartbeat())
			m.Must(m.Controls.AddFault(broker.Fault{API: "Heartbeat", Drop: "before", Count: 1}))
			m.Equal(m.heartbeat() != nil, "true")
		}},
		"disconnects because of a fault": {event: func(m *manualMember) {
			m.Must(m.Controls.AddFault(broker.Fault{API: "Heartbeat", Error: "NOT_COORDINATOR"}))
			m.kill()
		}},
	} {
		t.Run(name, func(t *testing.T) {
			brokertest.RunWith(t, 1, test.config, func(c *brokertest.Cluster) {
				startGroupCoordinator(c)
				old := newManualMember(c, test.instanceID)
				old.joinAndSync()
				test.event(old)
				go newManualMember(c, nil).join(c.Context())
				c.Pass(10 * time.Second)
				if dropped := !old.isMember(); dropped != test.dropped {
					c.Fatalf("dropped: %v", dropped)
				}
			})
		})
	}
}

// Its JoinGroup stays at the barrier, so the group becomes stable with partitions that nobody reads.
func TestClassicGroup_DropsAMemberThatWasKilledWhileJoining(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		startGroupCoordinator(c)
		leader := newManualMember(c, nil)
		leader.joinAndSync()
		killed := newManualMember(c, nil)
		go killed.join(c.Context())
		c.Pass(time.Second)
		killed.kill()
		leader.joinAndSync()
		c.Equal(killed.isMember(), "true")
		c.Pass(10 * time.Second)
		c.Equal([]bool{leader.isMember(), killed.isMember()}, "[true false]")
	})
}

func TestClassicGroup_DropsAKilledMemberAfterARestart(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		startGroupCoordinator(c)
		killed := newManualMember(c, nil)
		killed.joinAndSync()
		killed.kill()
		c.Must(c.Controls.StopNode(c.Context(), 1))
		c.Must(c.Controls.StartNode(c.Context(), 1))
		startGroupCoordinator(c)
		c.Pass(10 * time.Second)
		c.Equal(killed.isMember(), "true")
		go newManualMember(c, nil).join(c.Context())
		c.Pass(6 * time.Second)
		c.Equal(killed.isMember(), "false")
	})
}

func TestConsumerAndStreamsGroups_TellAKillFromABreakpoint(t *testing.T) {
	t.Parallel()
	type heartbeat func(c *brokertest.Cluster, from *kgo.Client, member string, epoch int32) (int32, error)
	var ofConsumer heartbeat = func(c *brokertest.Cluster, from *kgo.Client, member string, epoch int32) (int32, error) {
		request := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		request.Group, request.MemberID, request.MemberEpoch = "g", member, epoch
		if epoch == 0 {
			request.RebalanceTimeoutMillis, request.SubscribedTopicNames = 300_000, []string{"t"}
			request.Topics = []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		}
		response, err := request.RequestWith(c.Context(), from)
		c.Must(err)
		return response.MemberEpoch, kerr.ErrorForCode(response.ErrorCode)
	}
	var ofStreams heartbeat = func(c *brokertest.Cluster, from *kgo.Client, member string, epoch int32) (int32, error) {
		request := streamsJoin(1)
		request.MemberID, request.MemberEpoch = member, epoch
		if epoch != 0 {
			request.Topology = nil
		}
		response, err := request.RequestWith(c.Context(), from.Broker(1))
		c.Must(err)
		return response.MemberEpoch, kerr.ErrorForCode(response.ErrorCode)
	}
	for kind, beat := range map[string]heartbeat{"consumer": ofConsumer, "streams": ofStreams} {
		t.Run(kind, func(t *testing.T) {
			brokertest.Run(t, 1, func(c *brokertest.Cluster) {
				c.Must(c.Admin.CreateTopic(c.Context(), 1, 1, nil, "t"))
				startGroupCoordinator(c)
				epochs := map[string]int32{}
				send := func(from *kgo.Client, member string) error {
					epoch, err := beat(c, from, member, epochs[member])
					epochs[member] = epoch
					return err
				}
				paused, killed := c.Client(kgo.ConnIdleTimeout(time.Minute)), c.Client()
				c.Must(send(paused, "paused"))
				c.Must(send(killed, "killed"))
				killed.Close()
				c.Pass(6 * time.Second)
				c.Equal(send(c.Kafka, "killed"), kerr.UnknownMemberID.Error())
				c.Pass(30 * time.Second)
				c.Must(send(paused, "paused"))

				c.Must(c.Controls.StopNode(c.Context(), 1))
				c.Must(c.Controls.StartNode(c.Context(), 1))
				startGroupCoordinator(c)
				c.Must(send(c.Client(), "successor"))
				c.Pass(6 * time.Second)
				c.Equal(send(c.Client(), "paused"), kerr.UnknownMemberID.Error())
			})
		})
	}
}

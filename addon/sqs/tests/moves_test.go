package tests

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest"
	"sluice/broker/brokertest/apitest"
	"sluice/internal/auth/acl"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/ext/queuewire"
)

// slowMove moves one message a second.
var slowMove = object{"SourceArn": arn("dead"), "DestinationArn": arn("q"), "MaxNumberOfMessagesPerSecond": 1}

// fillDeadLetterQueue creates the queues of slowMove.
func (c sqsClient) fillDeadLetterQueue(messages int) {
	c.create("dead")
	c.create("q", "RedrivePolicy", redriveTo("dead", 1))
	for i := range messages {
		c.send("dead", strconv.Itoa(i))
	}
}

func (c sqsClient) taskStatuses() (statuses []any) {
	for _, task := range c.do("ListMessageMoveTasks", "", object{"SourceArn": arn("dead"), "MaxResults": 10}).Results {
		statuses = append(statuses, task["Status"])
	}
	return statuses
}

// moveConfigs returns the configs in which release 0.3 keeps the tasks of the queue "dead".
func (c sqsClient) moveConfigs() (set []string) {
	request := kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "dead"}}}
	response, err := request.RequestWith(c.Context(), c.Kafka)
	c.Must(err)
	for _, config := range response.Resources[0].Configs {
		if (config.Name == queuewire.SQSMoves || config.Name == queuewire.SQSCancelMove) && config.Source != kmsg.ConfigSourceDefaultConfig {
			set = append(set, config.Name)
		}
	}
	return set
}

// stateLeader returns the broker that runs the move tasks, or 0 if the topic does not exist.
func stateLeader(w *brokertest.Cluster) int32 {
	request := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(owntopic.ServiceState)}}}
	response, err := request.RequestWith(w.Context(), w.Kafka)
	w.Must(err)
	for _, p := range response.Topics[0].Partitions {
		return p.Leader
	}
	return 0
}

func TestMoveTask_ContinuesOnAnotherBroker(t *testing.T) {
	t.Parallel()
	const messages = 40
	for name, lose := range map[string]func(*brokertest.Cluster, int32) error{
		"stopped":  func(w *brokertest.Cluster, node int32) error { return w.Controls.StopNode(w.Context(), node) },
		"isolated": func(w *brokertest.Cluster, node int32) error { return w.Controls.IsolateNode(w.Context(), node) },
	} {
		t.Run(name, func(t *testing.T) {
			runSQS(t, 3, func(w *brokertest.Cluster, c sqsClient) {
				c.fillDeadLetterQueue(messages)
				c.Equal(c.taskStatuses(), "[]")
				c.Equal(stateLeader(w), "0") // a read does not create the topic
				c.do("StartMessageMoveTask", "", slowMove)
				w.Pass(2500 * time.Millisecond)
				runner := stateLeader(w)
				w.Must(lose(w, runner))
				c = sqsClientOf(w, int(runner%3+1))
				w.Pass(35 * time.Second)
				if name == "isolated" { // its mover has given up by now, which must not end the task
					w.Must(w.Controls.HealNode(w.Context(), runner))
				}
				for waited := 0; waited < 20 && c.taskStatuses()[0] == "RUNNING"; waited++ {
					w.Pass(5 * time.Second)
				}
				c.Equal(fmt.Sprint(c.taskStatuses(), c.counts("dead"), c.moveConfigs()), "[COMPLETED]0 0 0[]")
				if name == "stopped" { // an isolated mover may send a message that it cannot delete
					c.Equal(c.lastTask("dead")+", "+c.counts("q"), "COMPLETED 40 of 40, 40 0 0")
				}
				moved := map[string]bool{}
				for range messages {
					for _, m := range c.do("ReceiveMessage", "q", object{"MaxNumberOfMessages": 10}).Messages {
						moved[m.Body] = true
					}
				}
				c.Equal(len(moved), strconv.Itoa(messages))
			})
		})
	}
}

// A mover that has crashed leaves its batch hidden, as this test's receive does.
func TestMoveTask_WaitsForTheMessagesOfItsPredecessor(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.fillDeadLetterQueue(4)
		c.do("StartMessageMoveTask", "", slowMove)
		w.Pass(500 * time.Millisecond)
		c.receiveWith("dead", object{"MaxNumberOfMessages": 1, "VisibilityTimeout": 61}, "1")
		w.Pass(time.Second)
		w.Must(w.Controls.StopNode(w.Context(), 1))
		w.Pass(30 * time.Second)
		w.Must(w.Controls.StartNode(w.Context(), 1))
		w.Pass(10 * time.Second)
		c.Equal(c.lastTask("dead"), "RUNNING 3 of 4")
		w.Pass(30 * time.Second)
		c.Equal(c.lastTask("dead")+", "+c.counts("q"), "COMPLETED 4 of 4, 4 0 0")
	})
}

// The source has a redrive policy of its own, so a counted delivery would send its messages on.
func TestMoveTask_ThatFailsLeavesItsMessagesAsTheyWere(t *testing.T) {
	t.Parallel()
	for _, suffix := range []string{"", ".fifo"} {
		runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
			last, dead := "last"+suffix, "dead"+suffix
			c.createChain(last, dead, "q"+suffix)
			c.sendToGroups(dead, 3, 1)
			for range 2 { // they are not dead letters, so they have no source to return to
				c.do("StartMessageMoveTask", "", object{"SourceArn": arn(dead)})
				w.Pass(5 * time.Second)
				c.Equal(c.lastTask(dead)+", "+c.counts(dead)+", "+c.counts(last), "FAILED 0 of 3, 3 0 0, 0 0 0")
			}
			var got []string
			for _, m := range c.do("ReceiveMessage", dead, object{"MaxNumberOfMessages": 10, "AttributeNames": []string{"All"}}).Messages {
				got = append(got, m.Body+":"+m.Attributes["ApproximateReceiveCount"])
			}
			c.Equal(got, "[0:1 1:1 2:1]")
		})
	}
}

// createChain creates queues, each with the previous one as its dead-letter queue after one delivery.
func (c sqsClient) createChain(names ...string) {
	for i, name := range names {
		var attributes []string
		if strings.HasSuffix(name, ".fifo") {
			attributes = []string{"FifoQueue", "true", "ContentBasedDeduplication", "true"}
		}
		if i > 0 {
			attributes = append(attributes, "RedrivePolicy", redriveTo(names[i-1], 1))
		}
		c.create(name, attributes...)
	}
}

func (c sqsClient) sendToGroups(queue string, messages, groups int) {
	for i := range messages {
		c.do("SendMessage", queue, object{"MessageBody": strconv.Itoa(i), "MessageGroupId": strconv.Itoa(i % groups)})
	}
}

// A mover that drops a receive at the end of its turn leaves the batch hidden from its successor for a minute.
func TestMoveTask_IsHandedOverWithoutAHiddenBatch(t *testing.T) {
	t.Parallel()
	runSQS(t, 3, func(w *brokertest.Cluster, c sqsClient) {
		const messages = 60
		c.createChain("dead.fifo", "q.fifo")
		c.sendToGroups("dead.fifo", messages, 1)
		// One message at a time, so that the mover spends much of its time in receives.
		c.do("StartMessageMoveTask", "", object{"SourceArn": arn("dead.fifo"), "DestinationArn": arn("q.fifo"), "MaxNumberOfMessagesPerSecond": 1})
		for node := range int32(3) {
			w.Must(w.Controls.SlowFollower(w.Context(), node+1, 200*time.Millisecond))
		}
		for range 12 {
			w.Pass(1130 * time.Millisecond)
			w.Must(w.Controls.MoveLeader(w.Context(), owntopic.ServiceState, 0, stateLeader(w)%3+1))
		}
		for node := range int32(3) {
			w.Must(w.Controls.HealNode(w.Context(), node+1))
		}
		w.Pass((messages + 5) * time.Second)
		c.Equal(fmt.Sprint(c.counts("dead.fifo"), ", ", c.counts("q.fifo")), fmt.Sprintf("0 0 0, %d 0 0", messages))
	})
}

func TestMoveTask_HasOnlyItsStartersRights(t *testing.T) {
	t.Parallel()
	for revoked, filter := range map[string]*kadm.ACLBuilder{
		"WRITE permission on topic q":            kadm.NewACLs().Topics("q").Operations(kadm.OpWrite),
		"READ permission on topic dead":          kadm.NewACLs().Topics("dead").Operations(kadm.OpRead),
		"ALTER_CONFIGS permission on group dead": kadm.NewACLs().Groups("dead").Operations(kadm.OpAlterConfigs),
	} {
		runSecuredSQS(t, func(s securedSQS) {
			admin := s.as("admin")
			admin.fillDeadLetterQueue(8)
			s.grant("bob", acl.Group, "dead", acl.Read, acl.AlterConfigs)
			s.grant("bob", acl.Topic, "dead", acl.Read)
			s.grant("bob", acl.Topic, "q", acl.Write, acl.Describe)
			s.as("bob").do("StartMessageMoveTask", "", slowMove)
			s.Pass(500 * time.Millisecond)
			s.Restart(1)
			s.Pass(1500 * time.Millisecond)
			admin.Equal(admin.taskStatuses(), "[RUNNING]")
			s.Must(s.Admin.DeleteACLs(s.Context(), filter.Allow("User:bob").AllowHosts().ResourcePatternType(kadm.ACLPatternLiteral)))
			s.Pass(2 * time.Second)
			admin.Contains(admin.do("ListMessageMoveTasks", "", slowMove).Results[0]["FailureReason"], "User:bob lacks the "+revoked)
		})
	}
}

func TestServiceState_TakesNoClientsRecords(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateTopic(owntopic.ServiceState, 1, owntopic.ProtectionKey+"=false")
		written := w.Client(kgo.ClientID("__admin_client")).ProduceSync(w.Context(), &kgo.Record{Topic: owntopic.ServiceState, Key: []byte("k")})
		if err := written.FirstErr(); !errors.Is(err, kerr.InvalidTopicException) {
			t.Errorf("got %v, want INVALID_TOPIC_EXCEPTION", err)
		}
	})
}

// Under an earlier release, a client could have written a task in the name of any user.
func TestServiceState_IsNotReadWithoutItsSeal(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.fillDeadLetterQueue(1)
		w.CreateTopic(owntopic.ServiceState, 1, owntopic.ProtectionKey+"=false")
		altered, err := w.Admin.AlterTopicConfigs(w.Context(), []kadm.AlterConfig{{Name: owntopic.SealKey, Value: new("true")}}, owntopic.ServiceState)
		w.Must(err)
		w.Contains(altered[0].ErrMessage, "Only the brokers set")
		w.Pass(time.Minute)
		w.Logged("background service is failing", "service", "sqs-moves")
		w.Contains(w.Logs.FilterMessageSnippet("background service").All()[0].ContextMap(), "clients may have written")

		w.Must(w.Admin.DeleteTopic(w.Context(), owntopic.ServiceState))
		c.do("StartMessageMoveTask", "", slowMove)
		w.Pass(5 * time.Second)
		c.Equal(c.lastTask("dead"), "COMPLETED 1 of 1")
	})
}

func TestServiceState_IsNotSealedBesideKafka(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 2, func(w *brokertest.Cluster) {
		active := w.ActiveController()
		w.Must(apitest.Register(w.Dial(active.ControllerAddress()), active.ClusterID(), 3))
		created, _ := w.Admin.CreateTopic(w.Context(), 1, 1, map[string]*string{owntopic.SealKey: new("true")}, owntopic.ServiceState)
		w.Contains(created.ErrMessage, "until every registered broker has been upgraded")
	})
}

func TestMoveTask_NamesABrokerOfKafka(t *testing.T) {
	t.Parallel()
	runSQS(t, 2, func(w *brokertest.Cluster, c sqsClient) {
		c.fillDeadLetterQueue(1)
		active := w.ActiveController()
		w.Must(apitest.Register(w.Dial(active.ControllerAddress()), active.ClusterID(), 3))
		w.Converge()
		c.refused("AWS.SimpleQueueService.UnsupportedOperation", "StartMessageMoveTask", "", slowMove)
		w.Contains(c.try("StartMessageMoveTask", "", slowMove).Message, "broker 3 cannot protect the topic")
	})
}

func TestMoveTask_IsReportedWhileItCannotStoreItsProgress(t *testing.T) {
	t.Parallel()
	runSQS(t, 3, func(w *brokertest.Cluster, c sqsClient) {
		c.fillDeadLetterQueue(20)
		c.do("StartMessageMoveTask", "", slowMove)
		w.Set(kmsg.ConfigResourceTypeTopic, owntopic.ServiceState, "min.insync.replicas", "3")
		runner := stateLeader(w)
		w.Pass(time.Second / 2) // between two moves: a send whose leader changes is repeated, and can arrive twice
		w.Must(w.Controls.StopNode(w.Context(), runner%3+1))
		w.Pass(2 * time.Minute)
		w.Logged("background service is failing", "service", "sqs-moves")
		w.Must(w.Controls.StartNode(w.Context(), runner%3+1))
		c = sqsClientOf(w, int(runner))
		w.Eventually("the end of the task", func() bool { return c.taskStatuses()[0] == "COMPLETED" })
		c.Equal(c.counts("dead")+", "+c.counts("q"), "0 0 0, 20 0 0")
	})
}

func TestMoveTasks_OfReleaseB3d8959f(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.fillDeadLetterQueue(2)
		now := time.Now().UnixMilli()
		w.Set(kmsg.ConfigResourceTypeGroupConfig, "dead", queuewire.SQSMoves, fmt.Sprintf(`[
			{"id":"B","status":"RUNNING","destination":"q","rate":1,"moved":3,"toMove":5,"startedMs":%d,"reportedMs":%[1]d},
			{"id":"A","status":"COMPLETED","moved":1,"toMove":1,"startedMs":1,"reportedMs":2}]`, now))
		w.Pass(time.Second)

		c.Equal(c.lastTask("dead"), "FAILED 3 of 5")
		c.refused("InvalidParameterValue", "CancelMessageMoveTask", "", object{"TaskHandle": "B:dead"})
		c.Equal(c.counts("dead"), "2 0 0")
		c.do("StartMessageMoveTask", "", slowMove)
		w.Pass(3 * time.Second)
		w.Restart(1)
		c.Equal(fmt.Sprint(c.taskStatuses(), c.moveConfigs()), "[COMPLETED FAILED COMPLETED] []")
	})
}

func TestMoveTasks_EndWithTheirQueue(t *testing.T) {
	t.Parallel()
	for name, remove := range map[string]func(*brokertest.Cluster, sqsClient){
		// The queue q keeps the topic, and the new queue is created within the same second.
		"DeleteQueue": func(_ *brokertest.Cluster, c sqsClient) { c.do("DeleteQueue", "dead", nil) },
		"Kafka's protocol": func(w *brokertest.Cluster, _ sqsClient) {
			w.Must(w.Queues.Delete(w.Context(), "q"))
			w.Must(w.Queues.Delete(w.Context(), "dead"))
		},
		"reset": func(w *brokertest.Cluster, _ sqsClient) { w.Must(w.Nodes[0].Reset(w.Context())) },
	} {
		t.Run(name, func(t *testing.T) {
			runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
				c.fillDeadLetterQueue(4)
				c.do("StartMessageMoveTask", "", slowMove)
				w.Pass(100 * time.Millisecond)
				remove(w, c)
				c.fillDeadLetterQueue(3)
				c.Equal(c.taskStatuses(), "[]")
				w.Pass(5 * time.Second)
				c.Equal(c.counts("dead"), "3 0 0")
				c.do("StartMessageMoveTask", "", slowMove)
				w.Pass(5 * time.Second)
				c.Equal(fmt.Sprint(c.taskStatuses(), c.counts("dead")), "[COMPLETED]0 0 0")
			})
		})
	}
}

func TestMoveTasks_OfADeletedQueueAreRemoved(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.fillDeadLetterQueue(0)
		c.do("StartMessageMoveTask", "", slowMove)
		w.Pass(time.Second)
		w.Must(w.Queues.Delete(w.Context(), "dead"))
		w.Pass(time.Minute)
		w.Pass(time.Second)
		records := w.Client(kgo.ConsumeTopics(owntopic.ServiceState)).PollFetches(w.Context()).Records()
		last := records[len(records)-1]
		c.Equal(fmt.Sprintf("%s %t", last.Key, last.Value == nil), "sqs.moves/dead true")
	})
}

func TestMoveTask_ContinuesFromASnapshot(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.fillDeadLetterQueue(6)
		c.do("StartMessageMoveTask", "", slowMove)
		w.Pass(1500 * time.Millisecond)
		w.Must(w.Controls.SaveSnapshot(w.Context(), "moving"))
		w.Must(w.Nodes[0].Reset(w.Context()))
		w.Must(w.Controls.RestoreSnapshot(w.Context(), "moving"))
		w.Pass(10 * time.Second)
		c.Equal(c.lastTask("dead")+", "+c.counts("q"), "COMPLETED 6 of 6, 6 0 0")
	})
}

func TestSimultaneousChanges_ThroughAllNodes(t *testing.T) {
	t.Parallel()
	runSQS(t, 3, func(w *brokertest.Cluster, c sqsClient) {
		c.fillDeadLetterQueue(4)
		w.Pass(time.Second)
		attributes := []texts{{"MaximumMessageSize": "2048"}, {"ReceiveMessageWaitTimeSeconds": "7"}, {"Policy": "{}"}}
		var started atomic.Int32
		var all sync.WaitGroup
		for node := range 3 {
			all.Go(func() {
				c := sqsClientOf(w, node+1)
				c.do("SetQueueAttributes", "q", object{"Attributes": attributes[node]})
				for i := range 4 {
					c.do("TagQueue", "q", object{"Tags": texts{fmt.Sprint(node, "-", i): "x"}})
				}
				c.do("UntagQueue", "q", object{"TagKeys": []string{fmt.Sprint(node, "-0")}})
				if c.try("StartMessageMoveTask", "", slowMove).code == "" {
					started.Add(1)
				}
			})
		}
		all.Wait()
		w.Pass(time.Second)
		got := c.attributes("q")
		c.Equal(got["MaximumMessageSize"]+" "+got["ReceiveMessageWaitTimeSeconds"]+" "+got["Policy"], "2048 7 {}")
		tags := fmt.Sprint(c.do("ListQueueTags", "q", nil).Tags)
		c.Equal(strings.ReplaceAll(tags, ":x", ""), "map[0-1 0-2 0-3 1-1 1-2 1-3 2-1 2-2 2-3]")
		c.Equal(started.Load(), "1")
	})
}

func TestMoveTask_FailsOnAFullDisk(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.fillDeadLetterQueue(0)
		body := strings.Repeat("x", 900_000)
		c.send("dead", body, body, body, body)
		c.do("StartMessageMoveTask", "", slowMove)
		w.Pass(time.Minute)
		c.Equal(c.lastTask("dead")+", "+c.counts("q")+", "+c.counts("dead"), "FAILED 0 of 4, 0 0 0, 4 0 0")
	}, "sluice.ephemeral.max.bytes=4194304")
}

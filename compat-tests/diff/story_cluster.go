package diff

import (
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// clusterStories are the scenarios with three nodes, in their order: each leaves all nodes running.
func clusterStories() []struct {
	name  string
	steps func(r clusterRun)
} {
	return []struct {
		name  string
		steps func(r clusterRun)
	}{
		{clusterStory + "all run: placement", placementStory},
		{clusterStory + "all run: who leads, told by those that do not", hintStory},
		{clusterStory + "all run: readers near them", nearestStory},
		{clusterStory + "reassignment", reassignmentStory},
		{clusterStory + "replicas in sync", inSyncStory},
		{clusterStory + "elections", electionStory},
		{clusterStory + "brokers that come and go", membershipStory},
	}
}

// placementStory creates topics and partitions that three brokers can hold, and that they cannot.
func placementStory(r clusterRun) {
	t := r.name("t")
	r.place(t, nil, []int32{1, 2, 3}, []int32{2, 3, 1}, []int32{3, 1, 2})
	for _, replicas := range []int16{0, 4, 30000, -2} {
		ask[*kmsg.CreateTopicsResponse](r.Run, fmt.Sprintf("%d replicas", replicas), 7, same(createTopics(r.name("many"), 1, replicas)))
	}
	ask[*kmsg.CreateTopicsResponse](r.Run, "uneven", 7, same(assignedTopic(r.name("uneven"), [][]int32{{1, 2}, {1, 2, 3}})))
	ask[*kmsg.CreateTopicsResponse](r.Run, "on one that is not there", 7, same(assignedTopic(r.name("nowhere"), [][]int32{{1, 4}})))
	ask[*kmsg.CreateTopicsResponse](r.Run, "twice on one", 7, same(assignedTopic(r.name("double"), [][]int32{{1, 1, 2}})))
	more := func(total int32, partitions ...[]int32) *kmsg.CreatePartitionsRequest {
		req := kmsg.NewPtrCreatePartitionsRequest()
		req.TimeoutMillis = 10_000
		wanted := kmsg.NewCreatePartitionsRequestTopic()
		wanted.Topic, wanted.Count = t, total
		for _, replicas := range partitions {
			wanted.Assignment = append(wanted.Assignment, kmsg.CreatePartitionsRequestTopicAssignment{Replicas: replicas})
		}
		req.Topics = append(req.Topics, wanted)
		return req
	}
	ask[*kmsg.CreatePartitionsResponse](r.Run, "one more", 3, same(more(4, []int32{2, 1, 3})))
	ask[*kmsg.CreatePartitionsResponse](r.Run, "one more with fewer replicas", 3, same(more(5, []int32{2})))
	ask[*kmsg.CreatePartitionsResponse](r.Run, "two more, one assigned", 3, same(more(6, []int32{2, 1, 3})))
	ask[*kmsg.CreatePartitionsResponse](r.Run, "one more where nobody is", 3, same(more(5, []int32{2, 1, 9})))
	r.look("with more partitions", t)
}

// hintStory asks followers for what only leaders do: they say who leads, and where that is (KIP-951).
func hintStory(r clusterRun) {
	t := r.name("t")
	r.place(t, nil, []int32{1, 2}, []int32{2, 3}, []int32{3, 1})
	for _, v := range testedVersions(kmsg.Produce) {
		for node := 1; node <= 3; node++ {
			ask[*kmsg.ProduceResponse](r.at(node), fmt.Sprintf("write to node %d", node), v, func(s *side) kmsg.Request {
				req := produce(t, idOf(s, t), -1, 0, batch(plain(), "a"))
				for p := int32(1); p < 3; p++ {
					req.Topics[0].Partitions = append(req.Topics[0].Partitions, produce(t, idOf(s, t), -1, p, batch(plain(), "a")).Topics[0].Partitions[0])
				}
				return req
			})
		}
	}
	for _, v := range testedVersions(kmsg.Fetch) {
		for node := 1; node <= 3; node++ {
			for _, epoch := range []int32{-1, 0, 1} {
				// Followers answer clients, too, as far as they know that it is committed.
				askSettled[*kmsg.FetchResponse](r.at(node), fmt.Sprintf("read from node %d, epoch %d", node, epoch), v, func(s *side) kmsg.Request {
					req := fetchMany(s, 0, -1, wanted{t, 0, 0}, wanted{t, 1, 0}, wanted{t, 2, 0})
					for i := range req.Topics {
						req.Topics[i].Partitions[0].CurrentLeaderEpoch, req.Topics[i].Partitions[0].PartitionMaxBytes = epoch, 1
					}
					return req
				})
			}
		}
	}
	for _, v := range testedVersions(kmsg.ListOffsets) {
		for node := 1; node <= 3; node++ {
			ask[*kmsg.ListOffsetsResponse](r.at(node), fmt.Sprintf("offsets of node %d", node), v, same(listOffsets(t, -2, 0)))
		}
	}
	for node := 1; node <= 3; node++ {
		for _, epochs := range [][2]int32{{-1, 0}, {0, 0}, {0, 5}, {3, 0}} {
			req := kmsg.NewPtrOffsetForLeaderEpochRequest()
			p := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
			p.CurrentLeaderEpoch, p.LeaderEpoch = epochs[0], epochs[1]
			asked := kmsg.NewOffsetForLeaderEpochRequestTopic()
			asked.Topic, asked.Partitions = t, append(asked.Partitions, p)
			req.ReplicaID, req.Topics = -2, append(req.Topics, asked)
			ask[*kmsg.OffsetForLeaderEpochResponse](r.at(node), fmt.Sprintf("the end of epoch %d at node %d, epoch %d", epochs[1], node, epochs[0]), 4, same(req))
		}
	}
}

// nearestStory has leaders tell readers in other racks which replica is near them (KIP-392).
func nearestStory(r clusterRun) {
	t := r.name("t")
	r.place(t, nil, []int32{1, 2}, []int32{1, 3})
	r.both(func(_ int, s *side) { r.waitForLeaders(s, t, 2) }) // a busy node hears last that it leads
	ask[*kmsg.ProduceResponse](r.Run, "write", 9, func(s *side) kmsg.Request { return produce(t, idOf(s, t), -1, 0, batch(plain(), "a", "b")) })
	for _, v := range testedVersions(kmsg.Fetch) {
		for _, rack := range []string{"", "a", "b", "c", "nowhere"} {
			if v < 11 {
				continue
			}
			askSettled[*kmsg.FetchResponse](r.Run, "from rack "+rack, v, func(s *side) kmsg.Request {
				req := fetchMany(s, 0, -1, wanted{t, 0, 0}, wanted{t, 1, 0})
				req.Rack = rack
				return req
			})
		}
	}
}

// reassignment is a wish for other replicas of partition 0; none cancels the one that is under way.
func reassignment(topic string, replicas ...int32) *kmsg.AlterPartitionAssignmentsRequest {
	req := kmsg.NewPtrAlterPartitionAssignmentsRequest()
	req.TimeoutMillis = 10_000
	p := kmsg.NewAlterPartitionAssignmentsRequestTopicPartition()
	p.Replicas = replicas
	asked := kmsg.NewAlterPartitionAssignmentsRequestTopic()
	asked.Topic, asked.Partitions = topic, append(asked.Partitions, p)
	req.Topics = append(req.Topics, asked)
	return req
}

// reassignmentStory moves partitions: at once where all brokers run, and half of the way where one is missing.
func reassignmentStory(r clusterRun) {
	move := func(step, topic string, replicas ...int32) {
		ask[*kmsg.AlterPartitionAssignmentsResponse](r.Run, step, 1, same(reassignment(topic, replicas...)))
		ask[*kmsg.ListPartitionReassignmentsResponse](r.Run, step+", then what is on its way", 0, same(listReassignments(topic)))
	}
	done := func(step, topic string) {
		r.whole(step, topic)
		askSettled[*kmsg.ListPartitionReassignmentsResponse](r.Run, step+": nothing is on its way", 0, same(listReassignments(topic)))
	}
	t := r.name("t")
	r.place(t, nil, []int32{1, 2})
	ask[*kmsg.AlterPartitionAssignmentsResponse](r.Run, "away from the leader", 1, same(reassignment(t, 2, 3)))
	done("away from the leader", t)
	ask[*kmsg.AlterPartitionAssignmentsResponse](r.Run, "another order", 1, same(reassignment(t, 3, 2)))
	done("another order", t)
	ask[*kmsg.AlterPartitionAssignmentsResponse](r.Run, "fewer", 1, same(reassignment(t, 3)))
	done("fewer", t)
	move("cancel what is not", t)
	move("to nobody known", t, 3, 7)
	move("twice to one", t, 3, 3)

	// With a wish that replaces one that is under way Apache Kafka 4.4.0 mixes up who is there and who is to come, and may never end. So there is none.
	cancelled, waiting := r.name("cancelled"), r.name("waiting")
	r.place(cancelled, nil, []int32{1, 2})
	r.place(waiting, nil, []int32{1, 2})
	r.stop(3)
	for _, topic := range []string{cancelled, waiting} {
		move("to one that is gone", topic, 1, 3)
		r.look("half of the way", topic)
	}
	move("cancel", cancelled)
	r.look("cancelled", cancelled)
	r.start(3)
	done("all are back", cancelled)
	done("all are back", waiting)
}

// inSyncStory takes a follower away, and writes to topics that want it and to those that do not.
func inSyncStory(r clusterRun) {
	strict, lax := r.name("strict"), r.name("lax")
	r.place(strict, []string{"min.insync.replicas", "3"}, []int32{1, 2, 3})
	r.place(lax, []string{"min.insync.replicas", "2"}, []int32{1, 2, 3})
	write := func(step string) {
		for _, topic := range []string{strict, lax} {
			for _, acks := range []int16{-1, 1} {
				for _, v := range []int16{7, 9, 12} {
					ask[*kmsg.ProduceResponse](r.Run, fmt.Sprintf("%s: acks %d to %s", step, acks, topic[len(r.prefix):]), v, func(s *side) kmsg.Request {
						return produce(topic, idOf(s, topic), acks, 0, batch(plain(), "a"))
					})
				}
			}
			askSettled[*kmsg.ListOffsetsResponse](r.Run, step+": what readers see of "+topic[len(r.prefix):], 8, same(listOffsets(topic, -1, 0)))
		}
	}
	describe := func(step string) {
		req := kmsg.NewPtrDescribeTopicPartitionsRequest()
		req.ResponsePartitionLimit = 100
		for _, topic := range []string{lax, strict} {
			req.Topics = append(req.Topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: topic})
		}
		askSettled[*kmsg.DescribeTopicPartitionsResponse](r.Run, step+": the partitions, and who else could lead", 0, same(req))
	}
	// Kafka's Metadata shows a larger ISR before the partition's leader uses it, and the leader refuses
	// writes meanwhile. Its high watermark moves only once it counts min.insync.replicas itself.
	awaitHighWatermark := func(offset int64) {
		r.until(fmt.Sprintf("the high watermark of strict is %d", offset), func(s *side) bool {
			resp, ok := s.once("poll", listOffsets(strict, -1, 0), 8).(*kmsg.ListOffsetsResponse)
			return ok && resp.Topics[0].Partitions[0].Offset == offset
		})
	}
	write("all there")
	r.stop(3)
	r.look("one is gone", strict, lax)
	describe("one is gone")
	write("one is gone")
	r.start(3)
	r.whole("it is back", strict, lax)
	awaitHighWatermark(9) // six writes with all replicas, and three with acks=1 since
	describe("it is back")
	write("it is back")

	// A follower that stands still leaves the replicas in sync while a write waits for it: one topic has too few of them from then on.
	r.pause(3)
	for _, topic := range []string{strict, lax} {
		ask[*kmsg.ProduceResponse](r.waiting(30*time.Second), "a follower stands still: write to "+topic[len(r.prefix):], 9, func(s *side) kmsg.Request {
			return produce(topic, idOf(s, topic), -1, 0, batch(plain(), "a"))
		})
	}
	r.resume(3)
	r.whole("it goes on", strict, lax)
	awaitHighWatermark(16) // six more, and the one that waited
	write("it goes on")
}

// elect is a wish for a leader of partition 0.
func elect(kind int8, topic string) *kmsg.ElectLeadersRequest {
	req := kmsg.NewPtrElectLeadersRequest()
	req.ElectionType, req.TimeoutMillis = kind, 10_000
	t := kmsg.NewElectLeadersRequestTopic()
	t.Topic, t.Partitions = topic, []int32{0}
	req.Topics = append(req.Topics, t)
	return req
}

// electionStory ends leaders. Where a replica in sync is left it leads from then on, in a new epoch.
func electionStory(r clusterRun) {
	const preferred, unclean = 0, 1
	t, single := r.name("t"), r.name("single")
	r.place(t, nil, []int32{3, 1, 2})
	r.place(single, nil, []int32{3})
	fill := func(step string, node int) {
		ask[*kmsg.ProduceResponse](r.at(node), step, 9, func(s *side) kmsg.Request { return produce(t, idOf(s, t), -1, 0, batch(plain(), "a", "b")) })
	}
	choose := func(step string, kind int8, topic string) {
		ask[*kmsg.ElectLeadersResponse](r.Run, step, 2, same(elect(kind, topic)))
	}
	fill("write in epoch 0", 3)
	choose("a leader that leads already", preferred, t)
	choose("and an unclean one", unclean, t)
	r.stop(3)
	r.look("the leader is gone", t, single)
	fill("write to the next", 1)
	choose("the preferred one is gone", preferred, t)
	choose("the only one is gone", preferred, single)
	choose("the only one is gone, unclean", unclean, single)
	for _, topic := range []string{t, single} {
		ask[*kmsg.FetchResponse](r.Run, "read "+topic[len(r.prefix):], 13, func(s *side) kmsg.Request { return fetch(topic, idOf(s, topic), 0, 0) })
		ask[*kmsg.ListOffsetsResponse](r.Run, "offsets of "+topic[len(r.prefix):], 8, same(listOffsets(topic, -1, 0)))
	}
	r.start(3)
	r.whole("the first leader is back", t, single)
	choose("the preferred one is back", preferred, t)
	r.look("the preferred one leads", t)
	fill("write to the first again", 3)
	for node := 1; node <= 3; node += 2 {
		for epoch := int32(0); epoch < 5; epoch++ {
			askSettled[*kmsg.FetchResponse](r.at(node), fmt.Sprintf("read from node %d in epoch %d", node, epoch), 13, func(s *side) kmsg.Request {
				req := fetch(t, idOf(s, t), 0, 0)
				req.Topics[0].Partitions[0].CurrentLeaderEpoch = epoch
				return req
			})
			ask[*kmsg.FetchResponse](r.at(3), fmt.Sprintf("after a record of epoch %d", epoch), 13, func(s *side) kmsg.Request {
				req := fetch(t, idOf(s, t), 0, 3)
				req.Topics[0].Partitions[0].LastFetchedEpoch = epoch
				return req
			})
		}
	}
}

// membershipStory looks at the brokers while one of them is gone, and forgets it.
func membershipStory(r clusterRun) {
	describe := func(step string, fenced bool) {
		req := kmsg.NewPtrDescribeClusterRequest()
		req.EndpointType, req.IncludeFencedBrokers = 1, fenced
		askSettled[*kmsg.DescribeClusterResponse](r.Run, fmt.Sprintf("%s, fenced ones %v", step, fenced), 2, same(req))
	}
	describe("all there", true)
	r.stop(2)
	describe("one is gone", false)
	describe("one is gone", true)
	ask[*kmsg.UnregisterBrokerResponse](r.Run, "forget it", 0, same(unregisterBroker(2)))
	describe("forgotten", true)
	ask[*kmsg.UnregisterBrokerResponse](r.Run, "forget it again", 0, same(unregisterBroker(2)))
	r.start(2)
	describe("back", true)
}

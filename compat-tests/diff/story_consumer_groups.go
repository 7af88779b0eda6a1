package diff

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func consumerGroupStories() []Scenario {
	var list []Scenario
	add := func(name string, version int16, steps func(r *Run, a, b consumer)) {
		list = append(list, Scenario{Name: fmt.Sprintf("consumer groups/%s v%d", name, version), Steps: func(r *Run) {
			r.topic(r.name("t"), 4)
			assignImmediately(r, r.name("g"))
			a := consumer{group: r.name("g"), id: "a", topics: []string{r.name("t")}, version: version}
			b := a
			b.id = "b"
			steps(r, a, b)
		}})
	}
	for _, v := range testedVersions(kmsg.ConsumerGroupHeartbeat) {
		add("reconciliation", v, reconciliation)
		add("static members", v, staticConsumers)
	}
	add("fencing", 1, commitFencing)
	add("topics change", 1, subscribedTopicsChange)
	add("regex", 1, regexSubscription)
	add("revocation times out", 1, revocationTimesOut)
	add("administration", 1, consumerGroupAdmin)
	add("migration", 1, migration)
	add("static migration", 1, staticMigration)
	add("refused migration", 1, refusedMigration)
	return list
}

// share brings two members to epoch 3, with half of the topic each.
func share(r *Run, a, b consumer) {
	a.beat(r, "joins")
	a.beat(r, "idles", bare)
	b.beat(r, "joins")
	a.beat(r, "is asked to revoke", bare)
	a.beat(r, "has not revoked", bare)
	b.beat(r, "waits", bare)
	a.beat(r, "confirms")
	b.beat(r, "gets its half", bare)
}

func reconciliation(r *Run, a, b consumer) {
	a.beat(r, "beats in no group", atEpoch(5))
	a.beat(r, "leaves no group", atEpoch(-1))
	share(r, a, b)
	a.beat(r, "is ahead", atEpoch(10))
	a.beat(r, "is far behind", atEpoch(1))
	a.beat(r, "missed a response", atEpoch(2))
	a.beat(r, "is behind and reports nothing", atEpoch(2), bare)
	a.beat(r, "joins again", atEpoch(0))
	b.beat(r, "leaves", atEpoch(-1))
	b.beat(r, "leaves again", atEpoch(-1))
	a.beat(r, "gets everything", bare)
	a.beat(r, "changes the assignor", func(req *kmsg.ConsumerGroupHeartbeatRequest) { req.ServerAssignor = new("uniform") })
	a.topics = []string{}
	a.beat(r, "unsubscribes")
	a.beat(r, "has revoked everything")
	a.beat(r, "leaves", atEpoch(-1))
}

func staticConsumers(r *Run, a, b consumer) {
	a.instance, b.instance = new("z"), new("y")
	share(r, a, b)
	next := a
	next.id = "next"
	next.beat(r, "joins too early")
	a.beat(r, "leaves for a while", atEpoch(-2))
	a.beat(r, "beats after leaving", atEpoch(3))
	b.beat(r, "keeps its half")
	next.beat(r, "takes over")
	a.beat(r, "is fenced", atEpoch(3))
	a.beat(r, "cannot leave", atEpoch(-1))
	next.beat(r, "leaves for good", atEpoch(-1))
	b.beat(r, "gets everything")
	ask[*kmsg.ConsumerGroupHeartbeatResponse](r, "b rejoins under its own member id", b.version, func(s *side) kmsg.Request {
		req := b.request(s)
		atEpoch(0)(req)
		return req
	})
}

func commitFencing(r *Run, a, b consumer) {
	share(r, a, b)
	commitAtEveryEpoch(r, a.group)
}

func commitAtEveryEpoch(r *Run, group string) {
	topic, txn := r.name("t"), r.name("x")
	r.initTransactional("producer id", txn)
	ask[*kmsg.AddOffsetsToTxnResponse](r, "begin", 3, func(s *side) kmsg.Request { return addOffsets(s, txn, group) })
	for _, id := range []string{"a", "b", "stranger", ""} {
		for _, epoch := range []int32{-1, 1, 2, 3, 4} {
			step := fmt.Sprintf("%q at epoch %d ", id, epoch)
			for _, v := range []int16{8, 9, 10} {
				ask[*kmsg.OffsetCommitResponse](r, step+"commits", v, func(s *side) kmsg.Request {
					req := commit(s, group, nil, epoch, topic, int64(v))
					req.MemberID = id
					return req
				})
				ask[*kmsg.OffsetFetchResponse](r, step+"fetches", v, func(s *side) kmsg.Request {
					req := offsetFetch(group, topic)
					req.Groups[0].MemberID, req.Groups[0].MemberEpoch, req.Groups[0].Topics[0].TopicID = &id, epoch, idOf(s, topic)
					return req
				})
			}
			for _, v := range []int16{2, 3, 5, 6} {
				ask[*kmsg.TxnOffsetCommitResponse](r, step+"commits in a transaction", v, func(s *side) kmsg.Request {
					return &kmsg.TxnOffsetCommitRequest{
						TransactionalID: txn, ProducerID: get[int64](s, txn), ProducerEpoch: get[int16](s, txn+" epoch"),
						Group: group, MemberID: id, Generation: epoch,
						Topics: []kmsg.TxnOffsetCommitRequestTopic{{
							Topic: topic, TopicID: idOf(s, topic), Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Partition: 1}},
						}},
					}
				})
			}
		}
	}
	ask[*kmsg.EndTxnResponse](r, "end", 3, func(s *side) kmsg.Request { return endTxn(s, txn, true) })
}

func subscribedTopicsChange(r *Run, a, _ consumer) {
	late := r.name("late")
	a.topics = []string{late}
	a.beat(r, "subscribes to a missing topic")
	ask[*kmsg.MetadataResponse](r, "it is not created", 12, same(metadata(false, late)))
	r.topic(late, 1)
	a.awaitEpoch(r, "gets the new topic", 3)
	ask[*kmsg.CreatePartitionsResponse](r, "expand", 3, same(&kmsg.CreatePartitionsRequest{
		Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: late, Count: 3}}, TimeoutMillis: 30_000,
	}))
	a.awaitEpoch(r, "gets the new partitions", 4)
	ask[*kmsg.DeleteTopicsResponse](r, "delete", 5, same(&kmsg.DeleteTopicsRequest{TopicNames: a.topics, TimeoutMillis: 30_000}))
	a.awaitEpoch(r, "loses the topic", 5)
}

func regexSubscription(r *Run, a, b consumer) {
	topicForGroups(r, r.name("tail"), 1)
	a.topics, b.topics = nil, nil
	for _, invalid := range []string{"([", "(a", "*a", "(?=a)", `\1`, "a{1001}"} {
		a.regex = &invalid
		a.beat(r, "joins with "+invalid)
	}
	a.regex, b.regex = new(r.name("t+")), new(r.name("t+"))
	a.beat(r, "joins with a new regex")
	a.awaitEpoch(r, "gets the matching topic", 3)
	b.beat(r, "joins with a known regex")
	a.regex = new("")
	a.beat(r, "drops the regex")
	a.beat(r, "confirms")
	b.beat(r, "gets everything")
}

func revocationTimesOut(r *Run, a, b consumer) {
	a.beat(r, "joins", func(req *kmsg.ConsumerGroupHeartbeatRequest) { req.RebalanceTimeoutMillis = 200 })
	b.beat(r, "joins")
	a.beat(r, "is asked to revoke", bare)
	b.awaitEpoch(r, "gets everything", 4)
	a.beat(r, "is too late")
}

func consumerGroupAdmin(r *Run, a, b consumer) {
	g, topic := a.group, r.name("t")
	administer := func(when string) {
		for _, filter := range []kmsg.ListGroupsRequest{
			{}, {TypesFilter: []string{"Consumer"}}, {TypesFilter: []string{"classic"}}, {StatesFilter: []string{"reconciling"}},
		} {
			askSettled[*kmsg.ListGroupsResponse](r, fmt.Sprint(when, ": list ", filter.TypesFilter, filter.StatesFilter), 5, same(&filter))
		}
		ask[*kmsg.DescribeGroupsResponse](r, when+": describe as classic", 5, same(describeGroups(g)))
		ask[*kmsg.DescribeGroupsResponse](r, when+": describe as classic", 6, same(describeGroups(g)))
		ask[*kmsg.OffsetFetchResponse](r, when+": fetch", 7, same(offsetFetch(g, topic)))
		ask[*kmsg.OffsetDeleteResponse](r, when+": delete an offset", 0, same(&kmsg.OffsetDeleteRequest{
			Group: g, Topics: []kmsg.OffsetDeleteRequestTopic{{Topic: topic, Partitions: []kmsg.OffsetDeleteRequestTopicPartition{{}}}},
		}))
		ask[*kmsg.OffsetCommitResponse](r, when+": commit", 8, func(s *side) kmsg.Request { return commit(s, g, nil, -1, topic, 8) })
		ask[*kmsg.DeleteGroupsResponse](r, when+": delete", 3, same(&kmsg.DeleteGroupsRequest{Groups: []string{g}}))
		describeConsumers(r, when+": describe", g)
	}
	ask[*kmsg.OffsetCommitResponse](r, "commit before any join", 8, func(s *side) kmsg.Request { return commit(s, g, nil, -1, topic, 7) })
	b.instance = new("i")
	a.beat(r, "joins")
	b.beat(r, "joins")
	administer("with members")
	ask[*kmsg.LeaveGroupResponse](r, "remove members", 5, same(&kmsg.LeaveGroupRequest{Group: g, Members: []kmsg.LeaveGroupRequestMember{
		{MemberID: "a"}, {MemberID: "a"}, {MemberID: "a", InstanceID: b.instance}, {InstanceID: b.instance}, {InstanceID: new("none")}, {},
	}}))
	describeConsumers(r, "after the removal", g)
	administer("empty")
}

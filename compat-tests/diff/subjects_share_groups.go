package diff

import "github.com/twmb/franz-go/pkg/kmsg"

// shareSubject gives each request a share group of its own.
func shareSubject(key kmsg.Key, valid func(m shareMember, s *side) kmsg.Request) subject {
	return subject{
		key: key, prepare: shareTopic,
		each: func(r *Run, _ int16, n int) {
			a := shareMember{r, nthGroup(r, n), "a"}
			startShareGroup(r, a.group)
			if key == kmsg.ShareAcknowledge {
				a.fetch("opens its session", 4, 0)
			}
			if key == kmsg.ShareFetch {
				shareMember{r, a.group, "b"}.fetch("loads the partition", 4, 0)
				ask[*kmsg.ShareFetchResponse](r, "a opens an empty session", 2, func(s *side) kmsg.Request {
					req := a.fetchRequest(s, 1)
					req.Topics = nil
					return req
				})
			}
		},
		valid: func(r *Run, s *side, _ int16, n int) kmsg.Request {
			return valid(shareMember{r, nthGroup(r, n), "a"}, s)
		},
	}
}

func shareSubjects() []subject {
	return append(shareStateSubjects(),
		shareSubject(kmsg.ShareGroupHeartbeat, func(m shareMember, _ *side) kmsg.Request { return m.heartbeat(0) }),
		shareSubject(kmsg.ShareGroupDescribe, func(m shareMember, _ *side) kmsg.Request {
			return &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{m.group}, IncludeAuthorizedOperations: true}
		}),
		shareSubject(kmsg.ShareFetch, func(m shareMember, s *side) kmsg.Request {
			req := m.fetchRequest(s, 8)
			req.MaxWaitMillis = 200
			return req
		}),
		shareSubject(kmsg.ShareAcknowledge, func(m shareMember, s *side) kmsg.Request { return m.ackRequest(s, 0, 3, ackAccept) }),
		shareSubject(kmsg.AlterShareGroupOffsets, func(m shareMember, _ *side) kmsg.Request { return alterShareOffset(m.r, m.group) }),
		shareSubject(kmsg.DeleteShareGroupOffsets, func(m shareMember, _ *side) kmsg.Request {
			return &kmsg.DeleteShareGroupOffsetsRequest{GroupID: m.group, Topics: []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: m.r.name("t")}}}
		}),
		shareSubject(kmsg.DescribeShareGroupOffsets, func(m shareMember, _ *side) kmsg.Request {
			return &kmsg.DescribeShareGroupOffsetsRequest{Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{
				GroupID: m.group, Topics: []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: m.r.name("t"), Partitions: []int32{0}}},
			}}}
		}),
	)
}

func shareStateSubjects() []subject {
	return []subject{
		shareSubject(kmsg.InitializeShareGroupState, func(m shareMember, s *side) kmsg.Request {
			return &kmsg.InitializeShareGroupStateRequest{GroupID: m.group, Topics: []kmsg.InitializeShareGroupStateRequestTopic{{
				TopicID: m.topicID(s), Partitions: []kmsg.InitializeShareGroupStateRequestTopicPartition{{StateEpoch: 2, StartOffset: 3}},
			}}}
		}),
		shareSubject(kmsg.ReadShareGroupState, func(m shareMember, s *side) kmsg.Request {
			return &kmsg.ReadShareGroupStateRequest{GroupID: m.group, Topics: []kmsg.ReadShareGroupStateRequestTopic{{
				TopicID: m.topicID(s), Partitions: []kmsg.ReadShareGroupStateRequestTopicPartition{{}},
			}}}
		}),
		shareSubject(kmsg.WriteShareGroupState, func(m shareMember, s *side) kmsg.Request {
			batches := []kmsg.WriteShareGroupStateRequestTopicPartitionStateBatch{{FirstOffset: 2, LastOffset: 6, DeliveryState: 2, DeliveryCount: 1}}
			return &kmsg.WriteShareGroupStateRequest{GroupID: m.group, Topics: []kmsg.WriteShareGroupStateRequestTopic{{
				TopicID: m.topicID(s), Partitions: []kmsg.WriteShareGroupStateRequestTopicPartition{{StateEpoch: 1, StateBatches: batches}},
			}}}
		}),
		shareSubject(kmsg.DeleteShareGroupState, func(m shareMember, s *side) kmsg.Request {
			return &kmsg.DeleteShareGroupStateRequest{GroupID: m.group, Topics: []kmsg.DeleteShareGroupStateRequestTopic{{
				TopicID: m.topicID(s), Partitions: []kmsg.DeleteShareGroupStateRequestTopicPartition{{}},
			}}}
		}),
		shareSubject(kmsg.ReadShareGroupStateSummary, func(m shareMember, s *side) kmsg.Request {
			return &kmsg.ReadShareGroupStateSummaryRequest{GroupID: m.group, Topics: []kmsg.ReadShareGroupStateSummaryRequestTopic{{
				TopicID: m.topicID(s), Partitions: []kmsg.ReadShareGroupStateSummaryRequestTopicPartition{{}},
			}}}
		}),
	}
}

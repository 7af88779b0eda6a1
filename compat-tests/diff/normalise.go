package diff

import (
	"reflect"
	"regexp"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file has everything in which two answers may differ and be the same. Beside it there are only ../differences.md, each of whose entries has
// its reason, and what waits for an API (pending.go).
//
//   - rules: fields and lists, by their path. With three nodes, clusterRules and placementRules come on top.
//     Ids that stand for each other do so inside texts, too (translate).
//   - placeConfigs: configs whose values are not compared.
//   - foreign: elements of lists that belong to other scenarios.
//   - withoutChance: parts of messages.
//   - outOfProducerIDs, followsOthers: answers that are about to change, and are asked for again, as are those of the steps that call askSettled.

// rule is one normalisation: a field of a response in which two brokers may differ, and how far.
type rule struct {
	// equal compares the values instead of the plain comparison.
	equal func(c *comparison, path, at string, k, s reflect.Value)
	// sortBy puts the elements of a list into an order of our own, by these fields.
	sortBy []string
	// sortTail limits sortBy to the trailing elements for which it holds.
	sortTail func(e reflect.Value) bool
	// merge puts the pieces of one topic together before that.
	merge bool
	// leaveOut takes elements out of a list.
	leaveOut func(e reflect.Value) bool
}

var (
	topicID      = rule{equal: renamed("topic id", [16]byte{})}
	memberID     = rule{equal: renamed("member id", "")}
	producerID   = rule{equal: renamed("producer id", int64(-1))}
	sessionID    = rule{equal: renamed("session id", int32(0))}
	port         = rule{equal: renamed("port", int32(-1), int32(0))}
	clusterID    = rule{equal: renamed("cluster id")}
	instant      = rule{equal: sameInstant}
	directory    = rule{equal: renamed("directory")}
	diskBytes    = rule{equal: bothPositive}
	batches      = rule{equal: sameBatches}
	counter      = rule{equal: bothPositive}
	notPendingID = rule{leaveOut: func(e reflect.Value) bool { return !servedBySluice(int16(e.FieldByName("ApiKey").Int())) }}
)

// rules is THE list of normalisations, by the path of the field. Everything that is not here is compared exactly, the order of lists included.
var rules = map[string]rule{
	// Chosen at random or counted by each broker for itself.
	"MetadataResponse.Topics[].TopicID":                                            topicID,
	"MetadataResponse.ClusterID":                                                   clusterID,
	"CreateTopicsResponse.Topics[].TopicID":                                        topicID,
	"DeleteTopicsResponse.Topics[].TopicID":                                        topicID,
	"ProduceResponse.Topics[].TopicID":                                             topicID,
	"FetchResponse.Topics[].TopicID":                                               topicID,
	"OffsetCommitResponse.Topics[].TopicID":                                        topicID,
	"OffsetFetchResponse.Groups[].Topics[].TopicID":                                topicID,
	"DescribeTopicPartitionsResponse.Topics[].TopicID":                             topicID,
	"DescribeClusterResponse.ClusterID":                                            clusterID,
	"FetchResponse.SessionID":                                                      sessionID,
	"InitProducerIDResponse.ProducerID":                                            producerID,
	"DescribeTransactionsResponse.TransactionStates[].ProducerID":                  producerID,
	"DescribeTransactionsResponse.TransactionStates[].StartTimestamp":              instant,
	"ListTransactionsResponse.TransactionStates[].ProducerID":                      producerID,
	"TxnOffsetCommitResponse.Topics[].TopicID":                                     topicID,
	"EndTxnResponse.ProducerID":                                                    producerID,
	"DescribeProducersResponse.Topics[].Partitions[].ActiveProducers[].ProducerID": producerID,
	"FetchResponse.Topics[].Partitions[].AbortedTransactions[].ProducerID":         producerID,
	"JoinGroupResponse.MemberID":                                                   memberID,
	"JoinGroupResponse.LeaderID":                                                   memberID,
	"JoinGroupResponse.Members[].MemberID":                                         memberID,
	"DescribeGroupsResponse.Groups[].Members[].MemberID":                           memberID,
	"LeaveGroupResponse.Members[].MemberID":                                        memberID,
	"ProduceResponse.Topics[].Partitions[].LogAppendTime":                          instant,
	"ListOffsetsResponse.Topics[].Partitions[].Timestamp":                          instant,
	"FetchResponse.Topics[].Partitions[].RecordBatches":                            batches,

	// Consumer groups: generated ids, and lists that Kafka builds from hash maps.
	"ShareFetchResponse.Topics[].TopicID":                                                topicID,
	"ShareAcknowledgeResponse.Topics[].TopicID":                                          topicID,
	"AlterShareGroupOffsetsResponse.Topics[].TopicID":                                    topicID,
	"DeleteShareGroupOffsetsResponse.Topics[].TopicID":                                   topicID,
	"InitializeShareGroupStateResponse.Topics[].TopicID":                                 topicID,
	"ReadShareGroupStateResponse.Topics[].TopicID":                                       topicID,
	"WriteShareGroupStateResponse.Topics[].TopicID":                                      topicID,
	"DeleteShareGroupStateResponse.Topics[].TopicID":                                     topicID,
	"ReadShareGroupStateSummaryResponse.Topics[].TopicID":                                topicID,
	"DescribeShareGroupOffsetsResponse.Groups[].Topics[].TopicID":                        topicID,
	"ShareGroupHeartbeatResponse.Assignment.TopicPartitions[].TopicID":                   topicID,
	"ShareGroupDescribeResponse.Groups[].Members[].Assignment.TopicPartitions[].TopicID": topicID,
	"ShareFetchResponse.Topics[].Partitions[].Records":                                   batches,
	"ShareGroupDescribeResponse.Groups":                                                  sorted("GroupID"),

	"ConsumerGroupHeartbeatResponse.MemberID":                                                        memberID,
	"ConsumerGroupDescribeResponse.Groups":                                                           sorted("Group"),
	"ConsumerGroupDescribeResponse.Groups[].Members":                                                 sorted("MemberType", "MemberID"),
	"ConsumerGroupDescribeResponse.Groups[].Members[].MemberID":                                      memberID,
	"ConsumerGroupDescribeResponse.Groups[].Members[].SubscribedTopics":                              sorted(""),
	"ConsumerGroupHeartbeatResponse.Assignment.Topics[].TopicID":                                     topicID,
	"ConsumerGroupHeartbeatResponse.Assignment.Topics[].Partitions":                                  sorted(""),
	"ConsumerGroupDescribeResponse.Groups[].Members[].Assignment.TopicPartitions[].TopicID":          topicID,
	"ConsumerGroupDescribeResponse.Groups[].Members[].Assignment.TopicPartitions[].Partitions":       sorted(""),
	"ConsumerGroupDescribeResponse.Groups[].Members[].TargetAssignment.TopicPartitions[].TopicID":    topicID,
	"ConsumerGroupDescribeResponse.Groups[].Members[].TargetAssignment.TopicPartitions[].Partitions": sorted(""),

	// Streams groups: lists that Kafka builds from hash maps.
	"StreamsGroupDescribeResponse.Groups":                    sorted("Group"),
	"StreamsGroupDescribeResponse.Groups[].Members":          sorted("MemberID"),
	"StreamsGroupHeartbeatResponse.PartitionsByUserEndpoint": sorted("UserEndpoint"),

	// ACLs, which Kafka lists from hash maps.
	"DescribeACLsResponse.Resources":            sorted("ResourceType", "ResourceName", "ResourcePatternType"),
	"DescribeACLsResponse.Resources[].ACLs":     sorted("Principal", "Host", "Operation", "PermissionType"),
	"DeleteACLsResponse.Results[].MatchingACLs": sorted("ResourceName", "ResourcePatternType", "Principal", "Host", "Operation", "PermissionType"),

	// Kafka sorts the visible topics, then appends the denied ones from a hash set.
	"DescribeTopicPartitionsResponse.Topics": {sortBy: []string{"Topic"}, sortTail: topicDenied},

	// SCRAM users, which Kafka lists from hash maps.
	"AlterUserSCRAMCredentialsResponse.Results":                      sorted("User"),
	"DescribeUserSCRAMCredentialsResponse.Results":                   sorted("User"),
	"DescribeUserSCRAMCredentialsResponse.Results[].CredentialInfos": sorted("Mechanism"),

	// Quotas, which Kafka lists from hash maps.
	"AlterClientQuotasResponse.Entries":             sorted("Entity"),
	"AlterClientQuotasResponse.Entries[].Entity":    sorted("Type"),
	"DescribeClientQuotasResponse.Entries":          sorted("Entity"),
	"DescribeClientQuotasResponse.Entries[].Values": sorted("Key"),

	// Where the two listen and keep their files.
	"MetadataResponse.Brokers[].Port":               port,
	"FindCoordinatorResponse.Port":                  port,
	"FindCoordinatorResponse.Coordinators[].Port":   port,
	"DescribeClusterResponse.Brokers[].Port":        port,
	"ProduceResponse.Brokers[].Port":                port,
	"FetchResponse.Brokers[].Port":                  port,
	"DescribeConfigsResponse.Resources[].Configs[]": {equal: sameConfig},
	"DescribeLogDirsResponse.Dirs[].Dir":            directory,
	"DescribeLogDirsResponse.Dirs[].Topics[]":       {equal: sameTopicInDirectory},
	"DescribeLogDirsResponse.Dirs[].TotalBytes":     diskBytes,
	"DescribeLogDirsResponse.Dirs[].UsableBytes":    diskBytes,

	// Apache Kafka takes these out of hash maps: no client can rely on the order.
	"MetadataResponse.Topics":                                         sorted("Topic", "TopicID"),
	"ProduceResponse.Topics":                                          {sortBy: []string{"Topic", "TopicID"}, merge: true},
	"ProduceResponse.Topics[].Partitions":                             sorted("Partition"),
	"ListTransactionsResponse.TransactionStates":                      sorted("TransactionalID"),
	"ListOffsetsResponse.Topics":                                      sorted("Topic"),
	"ListOffsetsResponse.Topics[].Partitions":                         sorted("Partition"),
	"DeleteRecordsResponse.Topics":                                    sorted("Topic"),
	"DeleteRecordsResponse.Topics[].Partitions":                       sorted("Partition"),
	"AlterReplicaLogDirsResponse.Topics":                              sorted("Topic"),
	"AlterReplicaLogDirsResponse.Topics[].Partitions":                 sorted("Partition"),
	"DescribeLogDirsResponse.Dirs[].Topics":                           sorted("Topic"),
	"DescribeLogDirsResponse.Dirs[].Topics[].Partitions":              sorted("Partition"),
	"DescribeConfigsResponse.Resources[].Configs":                     sorted("Name"),
	"DescribeClusterResponse.Brokers":                                 sorted("NodeID"),
	"CreateTopicsResponse.Topics":                                     sorted("Topic"),
	"CreateTopicsResponse.Topics[].Configs":                           sorted("Name"),
	"ElectLeadersResponse.Topics":                                     sorted("Topic"), // asked for all
	"DeleteTopicsResponse.Topics":                                     sorted("Topic", "TopicID"),
	"CreatePartitionsResponse.Topics":                                 sorted("Topic"),
	"ListGroupsResponse.Groups":                                       sorted("Group"),
	"ListConfigResourcesResponse.ConfigResources":                     sorted("Type", "Name"),
	"JoinGroupResponse.Members":                                       sorted("MemberID", "ProtocolMetadata"),
	"DescribeGroupsResponse.Groups[].Members":                         sorted("MemberID", "ProtocolMetadata"),
	"OffsetFetchResponse.Topics":                                      sorted("Topic"),
	"OffsetFetchResponse.Topics[].Partitions":                         sorted("Partition"),
	"OffsetFetchResponse.Groups[].Topics":                             sorted("Topic", "TopicID"),
	"OffsetFetchResponse.Groups[].Topics[].Partitions":                sorted("Partition"),
	"DescribeProducersResponse.Topics[].Partitions[].ActiveProducers": sorted("ProducerID"),

	// Apache Kafka answers what it refuses at once before what its coordinators answer, or after what its replicas do, and the coordinators'
	// answers by the partition of __consumer_offsets that
	// each group is in.
	"FetchResponse.Topics":                     {sortBy: []string{"Topic", "TopicID"}, merge: true},
	"FetchResponse.Topics[].Partitions":        sorted("Partition"),
	"OffsetCommitResponse.Topics":              sorted("Topic", "TopicID"),
	"OffsetCommitResponse.Topics[].Partitions": sorted("Partition"),
	"OffsetDeleteResponse.Topics":              sorted("Topic"),
	"OffsetDeleteResponse.Topics[].Partitions": sorted("Partition"),
	"DescribeGroupsResponse.Groups":            sorted("Group"),
	"DeleteGroupsResponse.Groups":              sorted("Group"),

	"DescribeTransactionsResponse.TransactionStates[].Topics":              sorted("Topic"),
	"DescribeTransactionsResponse.TransactionStates[].Topics[].Partitions": {sortBy: []string{""}},
	"DescribeTransactionsResponse.TransactionStates":                       sorted("TransactionalID"),
	"AddPartitionsToTxnResponse.Topics":                                    sorted("Topic"),
	"AddPartitionsToTxnResponse.Topics[].Partitions":                       sorted("Partition"),
	"AddPartitionsToTxnResponse.Transactions[].Topics":                     sorted("Topic"),
	"AddPartitionsToTxnResponse.Transactions[].Topics[].Partitions":        sorted("Partition"),
	"WriteTxnMarkersResponse.Markers[].Topics":                             sorted("Topic"),
	"WriteTxnMarkersResponse.Markers[].Topics[].Partitions":                sorted("Partition"),
	"TxnOffsetCommitResponse.Topics":                                       sorted("Topic", "TopicID"),
	"TxnOffsetCommitResponse.Topics[].Partitions":                          sorted("Partition"),

	// How far the metadata log of each broker is (the epoch of a broker is an offset of it), under which leader, and when that was known. No directory of
	// a voter is known where the voters are fixed.
	"DescribeQuorumResponse.Topics[].Partitions[].HighWatermark":                         counter,
	"DescribeQuorumResponse.Topics[].Partitions[].LeaderEpoch":                           counter,
	"DescribeQuorumResponse.Topics[].Partitions[].CurrentVoters[].LogEndOffset":          counter,
	"DescribeQuorumResponse.Topics[].Partitions[].CurrentVoters[].LastFetchTimestamp":    instant,
	"DescribeQuorumResponse.Topics[].Partitions[].CurrentVoters[].LastCaughtUpTimestamp": instant,
	"BrokerRegistrationResponse.BrokerEpoch":                                             counter,
	"DescribeQuorumResponse.Nodes[].Listeners[].Port":                                    {equal: renamed("controller port")},

	// What Sluice does not serve yet is in pending.md.
	"ApiVersionsResponse.ApiKeys":           notPendingID,
	"ApiVersionsResponse.SupportedFeatures": sorted("Name"),
	"ApiVersionsResponse.FinalizedFeatures": sorted("Name"),

	// The offset of the metadata log at which the features were seen: each broker has written records of its own.
	"ApiVersionsResponse.FinalizedFeaturesEpoch": counter,
}

func sorted(fields ...string) rule { return rule{sortBy: fields} }

func topicDenied(e reflect.Value) bool {
	return e.FieldByName("ErrorCode").Int() == int64(kerr.TopicAuthorizationFailed.Code)
}

func textField(name string) func(reflect.Value) string {
	return func(e reflect.Value) string {
		f := e.FieldByName(name)
		if f.Kind() == reflect.Pointer {
			if f.IsNil() {
				return ""
			}
			f = f.Elem()
		}
		return f.String()
	}
}

// clusterRules are the normalisations that only several brokers need. Which of them leads the metadata quorum, and which one clients are sent to for the
// controller's work, is left to chance.
var clusterRules = map[string]rule{
	"MetadataResponse.ControllerID":                              {equal: bothBrokers},
	"DescribeClusterResponse.ControllerID":                       {equal: bothBrokers},
	"DescribeQuorumResponse.Topics[].Partitions[].LeaderID":      {equal: bothBrokers},
	"DescribeQuorumResponse.Topics[].Partitions[].CurrentVoters": sorted("ReplicaID"),
	"DescribeQuorumResponse.Nodes":                               sorted("NodeID"),
	"MetadataResponse.Brokers":                                   sorted("NodeID"),

	// Sets: Apache Kafka lists them in the order in which the replicas joined.
	"MetadataResponse.Topics[].Partitions[].ISR":                sorted(""),
	"DescribeTopicPartitionsResponse.Topics[].Partitions[].ISR": sorted(""),
}

// placementRules are for scenarios that leave it to the cluster where partitions are: the brokers that hold one stand for each other in their order.
var placementRules = map[string]rule{
	"MetadataResponse.Topics[].Partitions[]":                {equal: samePlaces},
	"DescribeTopicPartitionsResponse.Topics[].Partitions[]": {equal: samePlaces},
}

// scenarioName is how the names of every scenario of every run begin.
var scenarioName = regexp.MustCompile(`^d[0-9a-f]{6}-[0-9]{3}-`)

// foreign says whether an element of a list is named after something that belongs to another scenario, or to nobody.
func (n *normaliser) foreign(path string, e reflect.Value) bool {
	if e.Kind() != reflect.Struct {
		return false
	}
	if rule := n.rules[path]; rule.leaveOut != nil && rule.leaveOut(e) {
		return true
	}
	for _, field := range []string{"Topic", "Group", "Name", "TransactionalID"} {
		f := e.FieldByName(field)
		if !f.IsValid() {
			continue
		}
		if f.Kind() == reflect.Pointer {
			if f.IsNil() {
				continue
			}
			f = f.Elem()
		}
		if f.Kind() != reflect.String {
			continue
		}
		name := f.String()
		if scenarioName.MatchString(name) && !strings.HasPrefix(name, n.prefix) {
			return true
		}
	}
	return false
}

// Bounds in messages count from the broker's clock, and the active controller of a cluster may be any.
var (
	timeBounds       = regexp.MustCompile(`should be within \[-?\d+, -?\d+\]`)
	activeController = regexp.MustCompile(`Local controller \d+ `)
)

func withoutChance(message string) string {
	message = deniedRequest.ReplaceAllString(message, "Request … $1")
	return activeController.ReplaceAllString(timeBounds.ReplaceAllString(message, "should be within […]"), "Local controller … ")
}

// deniedRequest matches a denial in which Kafka prints its request object, with ports and buffers.
var deniedRequest = regexp.MustCompile(`^Request .* (needs \w+ permission\.)$`)

// placeConfigs are configs whose values say where a broker listens and keeps its files.
var placeConfigs = map[string]bool{"listeners": true, "advertised.listeners": true, "controller.quorum.voters": true, "log.dirs": true}

// outOfProducerIDs says whether a broker waits for its next thousand producer ids: while many ask at once, Apache Kafka answers some of them
// COORDINATOR_LOAD_IN_PROGRESS until it has them, which is a matter of chance. Sluice has them wait, and is not asked again.
func outOfProducerIDs(a answer) bool {
	resp, ok := a.response.(*kmsg.InitProducerIDResponse)
	return ok && resp.ErrorCode == 14
}

// followsOthers says of a request whether what it is answered with a broker learns from others, a moment after they did: how far they have come, and
// what the active controller has decided.
func followsOthers(req kmsg.Request) bool {
	switch req := req.(type) {
	case *kmsg.FetchRequest:
		return req.SessionID == 0 && req.SessionEpoch == -1
	case *kmsg.MetadataRequest, *kmsg.DescribeTopicPartitionsRequest, *kmsg.DescribeConfigsRequest, *kmsg.DescribeClusterRequest, *kmsg.DescribeLogDirsRequest,
		*kmsg.DescribeTransactionsRequest, *kmsg.DescribeProducersRequest, *kmsg.ListOffsetsRequest, *kmsg.ListPartitionReassignmentsRequest,
		*kmsg.ListConfigResourcesRequest, *kmsg.OffsetFetchRequest, *kmsg.ApiVersionsRequest, *kmsg.DescribeGroupsRequest, *kmsg.ListGroupsRequest,
		*kmsg.ListTransactionsRequest:
		return true
	}
	return false
}

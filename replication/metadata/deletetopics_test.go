package metadata

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/ext/owntopic"
	"sluice/protocol/logrecord"
)

func TestDeleteTopics(t *testing.T) {
	type topics = []kmsg.DeleteTopicsRequestTopic
	name, id := new("t"), testID('t', 1)
	for what, test := range map[string]struct {
		topics topics
		quota  MutationQuota
		want   string
	}{
		"an invalid entry does not duplicate a name": {topics: topics{{Topic: name, TopicID: id}, {Topic: name}}, want: "1 [INVALID_REQUEST ok]"},
		"an id twice, and its name":                  {topics: topics{{TopicID: id}, {TopicID: id}, {Topic: name}}, want: "0 [INVALID_REQUEST INVALID_REQUEST]"},
		"an internal topic":                          {topics: topics{{Topic: new(owntopic.Transactions)}}, want: "0 [POLICY_VIOLATION]"},
		"over the quota":                             {topics: topics{{Topic: name}}, quota: func(int) bool { return false }, want: "0 [THROTTLING_QUOTA_EXCEEDED]"},
	} {
		m := withPartition(t, Partition{ISR: brokers(1), Leader: 1})
		replay(t, m, &logrecord.TopicRecord{Name: owntopic.Transactions, TopicID: testID('t', 2)})
		result := planned(t, m, DeleteTopicsWithin(&kmsg.DeleteTopicsRequest{Topics: test.topics}, test.quota))
		var codes []string
		for _, topic := range result.Response.(*kmsg.DeleteTopicsResponse).Topics {
			codes = append(codes, code(topic.ErrorCode))
		}
		if got := fmt.Sprint(len(result.Records), codes); got != test.want {
			t.Errorf("%s: %s, want %s", what, got, test.want)
		}
	}
}

func TestDeleteTopics_Limit(t *testing.T) {
	m := newACLMachine(t, LatestMetadataVersion).Machine
	var names []string
	for i := range int64(maxRecordsPerOp + 1) {
		names = append(names, fmt.Sprint(i))
		replay(t, m, &logrecord.TopicRecord{Name: names[i], TopicID: testID('t', i)})
	}
	for skipped, want := range []error{errTooLarge, nil} {
		if _, err := DeleteTopics(&kmsg.DeleteTopicsRequest{TopicNames: names[skipped:]})(m, 0); err != want {
			t.Errorf("%d topics: %v", len(names)-skipped, err)
		}
	}
}

package group

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestParseSubscription_RejectsMalformedAndOversizedOnes(t *testing.T) {
	valid := subscription(topicA)
	for name, c := range map[string]struct {
		metadata []byte
		want     bool
	}{
		"truncated":        {metadata: valid[:5], want: false},
		"negative version": {metadata: append([]byte{0xff, 0xff}, valid[2:]...), want: false},
		"at the limit":     {metadata: subscription(make([]string, maxSubscribedTopics)...), want: true},
		"over the limit":   {metadata: subscription(make([]string, maxSubscribedTopics+1)...), want: false},
	} {
		if _, ok := parseSubscription(c.metadata); ok != c.want {
			t.Errorf("%s: accepted %t", name, ok)
		}
	}
}

func TestParseSubscription_TakesAnEmptyRackForNone(t *testing.T) {
	for rack, want := range map[string]bool{"": false, "r": true} {
		s, ok := parseSubscription((&kmsg.ConsumerMemberMetadata{Version: 3, Rack: &rack}).AppendTo(nil))
		if !ok || (s.Rack != nil) != want {
			t.Errorf("rack %q: %+v", rack, s)
		}
	}
}

func TestEmbedded_IgnoresPartitionsOfUnknownTopics(t *testing.T) {
	owned := []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: "gone", Partitions: []int32{0}}}
	if got := noTopics.ownership(&kmsg.ConsumerMemberMetadata{OwnedPartitions: owned}); len(got) > 0 {
		t.Errorf("the member owns %v", got)
	}
	assigned := []kmsg.ConsumerMemberAssignmentTopic{{Topic: "gone", Partitions: []int32{0}}}
	if got := noTopics.decodeAssignment(&kmsg.ConsumerMemberAssignment{Topics: assigned}, 1); len(got) > 0 {
		t.Errorf("the member is assigned %v", got)
	}
}

func TestEncodeAssignment_UsesTheNewestVersionThatBothSidesKnow(t *testing.T) {
	for version, want := range map[int16]int16{1: 1, 9: maxEmbeddedVersion} {
		encoded := noTopics.encodeAssignment(nil, (&kmsg.ConsumerMemberMetadata{Version: version}).AppendTo(nil))
		var a kmsg.ConsumerMemberAssignment
		if err := a.ReadFrom(encoded); err != nil || a.Version != want {
			t.Errorf("for a subscription of version %d: version %d, %v", version, a.Version, err)
		}
	}
}

package wire

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
)

// An old consumer cannot advance past a transaction marker, so its fetch must wait there.
func TestLegacyFetchWaitsAtAMarker(t *testing.T) {
	address := own(t).Address
	c, consumer := sluicetest.Dial(t, address), sluicetest.Dial(t, address)
	createTopic(t, c, "t", 1)
	p := initialized(t, address, "id", txnV1)
	p.write("t", 0, "first")
	p.finish(true)
	committedEnd(t, c, "t", 0)

	request := fetchRequest("t", [16]byte{}, 0, 1)
	request.MaxWaitMillis = 60_000
	consumer.Send(request, 2)
	consumer.WantSilence(200 * time.Millisecond)
	produce(c, "t", 0, batch(t, plain(), values(1000, "second")...))
	if set := consumer.Receive().(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches; !strings.HasSuffix(string(set), "second") {
		t.Errorf("got %q", set)
	}
}

func TestLegacyQuotas(t *testing.T) {
	address := own(t).Address
	c := sluicetest.Dial(t, address)
	createTopic(t, c, "t", 1)
	sluicetest.Ask[*kmsg.AlterClientQuotasResponse](c, &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "client-id"}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "producer_byte_rate", Value: 1000}, {Key: "consumer_byte_rate", Value: 1000}},
	}}}, 0)
	sluicetest.Until(t, time.Minute, "Produce v2 is throttled", func() bool {
		request := produceRequest(1, part{"t", 0, oldMessage(1, 0, 0, nil, make([]byte, 8000))})
		return sluicetest.Ask[*kmsg.ProduceResponse](c, request, 2).ThrottleMillis > 0
	})
	consumer := sluicetest.Dial(t, address)
	sluicetest.Until(t, time.Minute, "Fetch v2 is throttled", func() bool {
		return sluicetest.Ask[*kmsg.FetchResponse](consumer, fetchRequest("t", [16]byte{}, 0, 0), 2).ThrottleMillis > 0
	})
}

func TestLegacyAuthorization(t *testing.T) {
	c := sluicetest.Dial(t, own(t, "--set", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"--set", "allow.everyone.if.no.acl.found=true").Address)
	r := &legacyRun{t, c, map[string]string{}}
	createTopic(t, c, "t", 1)
	produce(c, "t", 0, batch(t, plain(), values(1000, "secret")...))
	sluicetest.Ask[*kmsg.CreateACLsResponse](c, &kmsg.CreateACLsRequest{Creations: []kmsg.CreateACLsRequestCreation{{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "t", ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: "User:*", Host: "*", Operation: kmsg.ACLOperationAll, PermissionType: kmsg.ACLPermissionTypeDeny,
	}}}, 1)
	sluicetest.Until(t, time.Minute, "the ACL applies", func() bool { return fetch(c, "t", 0, 0).ErrorCode != none })

	for version := range int16(4) {
		r.produce(fmt.Sprint(version), min(version, 2), "t", oldMessage(0, 0, 0, nil, nil))
		r.fetch(fmt.Sprint(version), version, "t", 0, 1<<20)
	}
	r.listOffset("t", latest, 1)
	for step, got := range r.results {
		if !slices.Contains([]string{"error 29, offset -1, time -1", "error 29, end -1", "error 29, []"}, got) {
			t.Errorf("%s: got %s, want TOPIC_AUTHORIZATION_FAILED and no data", step, got)
		}
	}
}

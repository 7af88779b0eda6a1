package diff

import (
	"fmt"
	"math"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func quotaStories() []Scenario {
	return []Scenario{
		{Name: "quotas/validation", Steps: quotaValidation, Alone: true},
		{Name: "quotas/filters", Steps: quotaFilters, Alone: true},
		{Name: "quotas/byte rates", Steps: quotaByteRates, Alone: true},
		{Name: "quotas/mutations", Steps: quotaMutations, Alone: true},
	}
}

func quotaValidation(r *Run) {
	entities := []string{"", "user", "user=", "client-id=c", "user client-id", "ip", "ip=::1", "ip=localhost", "ip=[x]", "ip user", "group=g"}
	keys := []string{"producer_byte_rate", "consumer_byte_rate", "request_percentage", "controller_mutation_rate", "connection_creation_rate", "other"}
	for _, entity := range entities {
		for _, key := range keys {
			for _, value := range []float64{-1, 0, 0.5, 1, 1 << 31, 1e19, math.Inf(1), math.Inf(-1)} {
				request := alterQuota(entity, quotaOp{Key: key, Value: value})
				request.ValidateOnly = true
				ask[*kmsg.AlterClientQuotasResponse](r, fmt.Sprintf("%s: %s=%v", entity, key, value), 1, same(request))
			}
		}
	}
	r.alterQuota("user=half", quotaOp{Key: keys[0], Value: 1}, quotaOp{Key: keys[1], Value: -1})
	r.alterQuota("user=none", quotaOp{Key: "other", Remove: true})
}

func quotaFilters(r *Run) {
	for _, entity := range []string{"user=a", "user", "user=<default>", "user=a client-id=a", "user client-id=a", "user=a client-id", "client-id", "ip", "ip=127.0.0.9"} {
		key := "consumer_byte_rate"
		if strings.HasPrefix(entity, "ip") {
			key = "connection_creation_rate"
		}
		r.alterQuota(entity, quotaOp{Key: key, Value: 1e9})
		defer r.alterQuota(entity, quotaOp{Key: key, Remove: true})
	}
	filters := [][]quotaComponent{nil}
	for _, t := range []string{"user", "client-id", "ip"} {
		for _, filter := range filters {
			for match, name := range []*string{new("a"), nil, nil} {
				filters = append(filters, append([]quotaComponent{{EntityType: t, MatchType: kmsg.QuotasMatchType(match), Match: name}}, filter...))
			}
		}
	}
	for i, filter := range filters {
		for _, strict := range []bool{false, true} {
			request := &kmsg.DescribeClientQuotasRequest{Components: filter, Strict: strict}
			askSettled[*kmsg.DescribeClientQuotasResponse](r, fmt.Sprintf("filter %d, strict %t", i, strict), 1, same(request))
		}
	}
}

// limitTo puts the harness under a quota until the returned function is called. Creating a topic
// shows that the broker has applied the metadata before it.
func (r *Run) limitTo(key string, value float64) (remove func()) {
	r.alterQuota("client-id="+clientID, quotaOp{Key: key, Value: value})
	r.topic(r.name(key), 1)
	return func() {
		r.alterQuota("client-id="+clientID, quotaOp{Key: key, Remove: true})
		// Kafka's controller applies the change after it responds, and mutes a throttled connection.
		r.until("the controller has removed the quota", func(s *side) bool {
			defer s.conn("probe").close()
			dryRun := createTopics(r.name(key+"-removed"), 1, 1)
			dryRun.ValidateOnly = true
			resp, ok := s.once("probe", dryRun, 7).(*kmsg.CreateTopicsResponse)
			return ok && resp.Topics[0].ErrorCode == 0
		})
		r.topic(r.name(key+"-removed"), 1)
	}
}

// askThrottled sends on a new connection, which is not muted, and reduces throttle times to 0 or 1.
func (r *Run) askThrottled(step string, version int16, want bool, request kmsg.Request) {
	answers := r.connection(step).exchange(version, same(request))
	for i, a := range answers {
		if response, ok := a.response.(kmsg.ThrottleResponse); ok {
			ms, _ := response.Throttle()
			if (ms > 0) != want {
				r.t.Errorf("%s: %s throttled for %d ms", step, sideNames[i], ms)
			}
			a.response.(kmsg.SetThrottleResponse).SetThrottle(min(ms, 1))
		}
	}
	r.compare(step, answers)
}

func quotaByteRates(r *Run) {
	defer r.limitTo("producer_byte_rate", 1000)()
	defer r.limitTo("consumer_byte_rate", 1000)()
	topic, records := r.name("producer_byte_rate"), batch(plain(), strings.Repeat("x", 8000))
	r.askThrottled("produce within", 12, false, produce(topic, [16]byte{}, -1, 0, records))
	r.askThrottled("fetch within", 12, false, fetch(topic, [16]byte{}, 0, 0))
	r.askThrottled("produce over", 12, true, produce(topic, [16]byte{}, -1, 0, records))
	opening := fetch(topic, [16]byte{}, 0, 1)
	opening.SessionEpoch = 0
	r.askThrottled("fetch over", 12, true, opening)
}

func quotaMutations(r *Run) {
	defer r.limitTo("controller_mutation_rate", 0.001)() // its topic puts the bucket in debt
	topic := r.name("controller_mutation_rate")
	dryRun := createTopics(r.name("dry"), 1, 1)
	dryRun.ValidateOnly = true
	r.askThrottled("validate only", 7, true, dryRun)
	r.askThrottled("invalid", 7, false, createTopics(topic, 1, 1))
	for i, mode := range []string{"strict", "permissive"} {
		older := int16(i)
		r.askThrottled("create, "+mode, 6-older, true, createTopics(r.name(mode), 1, 1))
		r.askThrottled("grow, "+mode, 3-older, true, &kmsg.CreatePartitionsRequest{
			TimeoutMillis: 10_000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: topic, Count: 2}},
		})
		r.askThrottled("delete, "+mode, 5-older, true, &kmsg.DeleteTopicsRequest{TimeoutMillis: 10_000, TopicNames: []string{topic}})
	}
}

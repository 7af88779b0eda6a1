package diff

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

type (
	quotaOp        = kmsg.AlterClientQuotasRequestEntryOp
	quotaComponent = kmsg.DescribeClientQuotasRequestComponent
)

// quotaSubjects use entities with two names, so that no single change throttles other scenarios.
var quotaSubjects = []subject{
	{
		key: kmsg.DescribeClientQuotas, alone: true, // an empty filter describes all entities
		prepare: func(r *Run) {
			r.alterQuota("user="+r.name("u")+" client-id=c", quotaOp{Key: "producer_byte_rate", Value: 1000})
		},
		valid: func(r *Run, _ *side, _ int16, _ int) kmsg.Request {
			return &kmsg.DescribeClientQuotasRequest{Components: []quotaComponent{{EntityType: "user", Match: new(r.name("u"))}}}
		},
	},
	{
		key: kmsg.AlterClientQuotas,
		valid: func(r *Run, _ *side, _ int16, n int) kmsg.Request {
			return alterQuota(fmt.Sprint("user=", r.name("u"), " client-id=", r.name("c"), n), quotaOp{Key: "producer_byte_rate", Value: 1000})
		},
	},
}

// alterQuota builds a request for an entity such as "user=a client-id"; a bare type is its default.
func alterQuota(entity string, ops ...quotaOp) *kmsg.AlterClientQuotasRequest {
	entry := kmsg.AlterClientQuotasRequestEntry{Ops: ops}
	for field := range strings.FieldsSeq(entity) {
		entityType, name, named := strings.Cut(field, "=")
		part := kmsg.AlterClientQuotasRequestEntryEntity{Type: entityType}
		if named {
			part.Name = &name
		}
		entry.Entity = append(entry.Entity, part)
	}
	return &kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{entry}}
}

// alterQuota changes quotas and waits until both brokers describe the same ones.
func (r *Run) alterQuota(entity string, ops ...quotaOp) {
	step := fmt.Sprint(entity, ops)
	ask[*kmsg.AlterClientQuotasResponse](r, "alter "+step, 1, same(alterQuota(entity, ops...)))
	askSettled[*kmsg.DescribeClientQuotasResponse](r, "after "+step, 1, same(&kmsg.DescribeClientQuotasRequest{}))
}

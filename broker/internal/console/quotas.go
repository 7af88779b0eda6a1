package console

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kadm"
)

type quota struct {
	Entity []quotaEntity `json:"entity"`
	Key    string        `json:"key"`
	Value  *float64      `json:"value" doc:"Null removes the quota."`
}

type quotaEntity struct {
	Type string  `json:"type" doc:"user, client-id or ip."`
	Name *string `json:"name" doc:"Null is the default entity."`
}

func (c *call) listQuotas(empty) (quotas []quota, err error) {
	described, err := c.admin.DescribeClientQuotas(c, false, nil)
	for _, d := range described {
		var entity []quotaEntity
		for _, part := range d.Entity {
			entity = append(entity, quotaEntity(part))
		}
		for _, v := range d.Values {
			quotas = append(quotas, quota{entity, v.Key, &v.Value})
		}
	}
	return quotas, err
}

func (c *call) alterQuota(q quota) (empty, error) {
	entry := kadm.AlterClientQuotaEntry{Ops: []kadm.AlterClientQuotaOp{{Key: q.Key, Remove: q.Value == nil}}}
	if q.Value != nil {
		entry.Ops[0].Value = *q.Value
	}
	for _, part := range q.Entity {
		entry.Entity = append(entry.Entity, kadm.ClientQuotaEntityComponent(part))
	}
	results, err := c.admin.AlterClientQuotas(c, []kadm.AlterClientQuotaEntry{entry})
	for _, r := range results {
		err = cmp.Or(err, explain(r.Err, r.ErrMessage))
	}
	return empty{}, err
}

package console

import (
	"maps"
	"slices"

	"sluice/client/access"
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

func (c *call) listQuotas(empty) (list []quota, err error) {
	entries, err := access.DescribeQuotas(c, c.client, access.QuotaFilter{})
	for _, e := range entries {
		var entity []quotaEntity
		for _, t := range access.EntityTypes {
			if name, has := e.Entity[t]; has {
				entity = append(entity, quotaEntity{t, name})
			}
		}
		for _, key := range slices.Sorted(maps.Keys(e.Quotas)) {
			list = append(list, quota{entity, key, new(e.Quotas[key])})
		}
	}
	return list, refusal(err)
}

type quotaList struct {
	paged
	Quotas []quota `json:"quotas"`
}

func (c *call) pageQuotas(q paging) (list quotaList, _ error) {
	all, err := c.listQuotas(empty{})
	list.Quotas, list.paged = quotaListing().cut(q, all)
	return list, err
}

func (c *call) alterQuota(q quota) (empty, error) {
	entity := access.Entity{}
	for _, part := range q.Entity {
		entity[part.Type] = part.Name
	}
	if len(entity) < len(q.Entity) {
		return empty{}, badRequest("the entity names a type twice")
	}
	if q.Value == nil {
		return empty{}, refusal(access.AlterQuotas(c, c.client, entity, nil, []string{q.Key}))
	}
	if err := entity.Check(); err != nil {
		return empty{}, badRequest("%w", err)
	}
	return empty{}, refusal(access.AlterQuotas(c, c.client, entity, map[string]float64{q.Key: *q.Value}, nil))
}

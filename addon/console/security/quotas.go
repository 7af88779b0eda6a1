package security

import (
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"sluice/addon/console/call"
	"sluice/client/access"
	"sluice/internal/units"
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

func listQuotas(c *call.Call, _ call.Empty) (list []quota, err error) {
	entries, err := access.DescribeQuotas(c, c.Client, access.QuotaFilter{})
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
	return list, call.Refusal(err)
}

type quotaList struct {
	call.Paged
	Quotas []quota `json:"quotas"`
}

func pageQuotas(c *call.Call, q call.Paging) (list quotaList, _ error) {
	all, err := listQuotas(c, call.Empty{})
	list.Quotas, list.Paged = quotaListing().Cut(q, all)
	return list, err
}

type quotaChange struct {
	quota
	Text string `json:"text,omitempty" doc:"In place of value, as a user has typed it, such as 1MB."`
}

func alterQuota(c *call.Call, q quotaChange) (call.Empty, error) {
	if q.Text != "" {
		plain, err := units.Config(q.Key, strings.TrimSpace(q.Text))
		limit, notNumber := strconv.ParseFloat(plain, 64)
		if err != nil || notNumber != nil || math.IsNaN(limit) || math.IsInf(limit, 0) {
			return call.Empty{}, call.BadRequest("The limit must be a number. One of bytes may have a unit, as in 1MB.")
		}
		q.Value = &limit
	}
	entity := access.Entity{}
	for _, part := range q.Entity {
		entity[part.Type] = part.Name
	}
	if len(entity) < len(q.Entity) {
		return call.Empty{}, call.BadRequest("the entity names a type twice")
	}
	if q.Value == nil {
		return call.Empty{}, call.Refusal(access.AlterQuotas(c, c.Client, entity, nil, []string{q.Key}))
	}
	if err := entity.Check(); err != nil {
		return call.Empty{}, call.BadRequest("%w", err)
	}
	return call.Empty{}, call.Refusal(access.AlterQuotas(c, c.Client, entity, map[string]float64{q.Key: *q.Value}, nil))
}

func quotaListing() call.Listing[quota] {
	return call.Listing[quota]{Columns: []call.ListColumn[quota]{
		call.TextColumn("Applies to", func(q quota) string { return call.JoinTexts(q.Entity, quotaEntity.text) }),
		call.TextColumn("Quota", func(q quota) string { return q.Key }),
		call.NumberColumn("Limit", func(q quota) int64 { return int64(min(*q.Value, 1<<62)) }),
	}}
}

func (e quotaEntity) text() string {
	if e.Name == nil {
		return e.Type + " <default>"
	}
	return e.Type + " " + *e.Name
}

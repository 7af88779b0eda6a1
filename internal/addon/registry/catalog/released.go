package catalog

// Methods of the released API. A program can reach a Catalog through the exported packages.

import "encoding/json"

// LookUp is LookUpAmong for the versions that pass a filter.
func (c *Catalog) LookUp(parse Parser, subject string, p Proposal, f Filter) (*Version, error) {
	return c.LookUpAmong(parse, subject, p, f.apply(c.subjects.get(subject)))
}

// UpdateConfig is Configure with its result as fields.
func (c *Catalog) UpdateConfig(scope string, update ConfigUpdate) (fields ConfigUpdate, _ []Record, _ error) {
	updated, records, err := c.Configure(scope, update)
	if err != nil {
		return nil, nil, err
	}
	err = json.Unmarshal(encode(updated), &fields)
	return fields, records, err
}

// String returns the update as JSON.
func (u ConfigUpdate) String() string { return string(encode(u)) }

// Any is AnyIn for the default context.
func (c *Catalog) Any(id int32) *Version { return c.AnyIn(DefaultContext, id) }

// IDOf is IDIn for the default context.
func (c *Catalog) IDOf(guid GUID) (id int32, found bool) { return c.IDIn(DefaultContext, guid) }

// CheckAgainst is Check for one version.
func (c *Catalog) CheckAgainst(parse Parser, subject string, p Proposal, named *Version) ([]string, error) {
	return c.Check(parse, subject, p, []*Version{named})
}

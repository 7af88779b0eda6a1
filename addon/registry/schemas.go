package registry

// The routes below /schemas.

import (
	"cmp"
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"sluice/addon/registry/catalog"
	"sluice/addon/registry/schema/format"
	"sluice/internal/auth/acl"
	"sluice/protocol/schemawire"
)

// patience is how long a read by ID waits for the latest catalog before it tries the cached one.
// ClickHouse gives up after a second.
const patience = 500 * time.Millisecond

// A finder selects the versions that have an ID or a GUID. Its result is final unless a later
// registration could make it select another schema.
type finder func(*catalog.Catalog) (versions []*catalog.Version, final bool, err error)

// catalogFor returns the latest catalog, or the cached one if that can answer for it. What an ID stands
// for in a context never changes, so consumers keep working while the log has no leader.
func (c *call) catalogFor(find finder) (*catalog.Catalog, error) {
	soon, cancel := context.WithTimeout(c.ctx, patience)
	defer cancel()
	if latest, err := c.Store.Latest(soon); err == nil {
		return latest, nil
	}
	cached, _ := c.Store.Cached()
	if cached == nil {
		return c.Store.Latest(c.ctx)
	}
	_, final, missing := find(cached)
	if missing == nil && final {
		return cached, nil
	}
	latest, err := c.Store.Latest(c.ctx)
	// Without this, an outage would stop the consumers of a registry that has no use for contexts.
	if err != nil && missing == nil && len(cached.Contexts()) == 1 {
		return cached, nil
	}
	return latest, err
}

// readImmutable returns the versions that find selects and the caller may read.
func (c *call) readImmutable(find finder) (*catalog.Catalog, []*catalog.Version, error) {
	state, err := c.catalogFor(find)
	if err != nil {
		return nil, nil, err
	}
	versions, _, err := find(state)
	if err != nil {
		return nil, nil, err
	}
	first := versions[0].Subject
	versions = slices.DeleteFunc(versions, func(v *catalog.Version) bool { return !c.mayRead(state, v) })
	if len(versions) == 0 {
		_ = c.require(acl.Describe, first) // audits the denial; its message would reveal the subject
		return nil, nil, catalog.Errorf(catalog.Forbidden, "%s lacks the %s permission on every subject that has this schema.", c.actor.Principal, acl.Describe)
	}
	return state, versions, nil
}

func (c *call) hint() string { return catalog.Within(c.context, c.query.Get("subject")) }

func (c *call) readID() (*catalog.Catalog, []*catalog.Version, error) {
	id, err := strconv.ParseInt(c.path["id"], 10, 32)
	if err != nil {
		return nil, nil, statusError(http.StatusNotFound)
	}
	return c.readImmutable(func(state *catalog.Catalog) ([]*catalog.Version, bool, error) {
		hint := state.Dealias(c.hint())
		find := state.ByIDAnywhere
		if c.confined || strings.HasPrefix(c.query.Get("subject"), ":.") {
			find = state.ByID
			// With its subject, a hint in the default context would also search the others.
			hint = catalog.Qualify(catalog.ContextOf(hint), "")
		}
		versions, err := find(int32(id), hint)
		return versions, state.FixesContext(int32(id), hint), err
	})
}

func (c *call) readGUID() (*catalog.Catalog, []*catalog.Version, error) {
	guid, err := schemawire.ParseGUID(c.path["guid"])
	if err != nil {
		return nil, nil, catalog.Errorf(catalog.SchemaNotFound, "Schema %s not found", c.path["guid"])
	}
	return c.readImmutable(func(state *catalog.Catalog) ([]*catalog.Version, bool, error) {
		versions, err := state.ByGUID(guid)
		return versions, true, err
	})
}

// describeOne describes a schema by one of its versions: a live one of the hinted subject if possible.
func (c *call) describeOne(state *catalog.Catalog, versions []*catalog.Version) (versionBody, error) {
	hint := c.hint()
	i := slices.IndexFunc(versions, func(v *catalog.Version) bool { return v.Subject == hint && !v.Deleted })
	if i < 0 {
		i = slices.IndexFunc(versions, func(v *catalog.Version) bool { return !v.Deleted })
	}
	v := versions[max(i, 0)]
	described, err := c.describe(state, v)
	described.ID = nil
	if c.flag("fetchMaxId") {
		described.MaxID = state.HighestID(catalog.ContextOf(v.Subject))
	}
	return described, err
}

func (c *call) getByID() (any, error) {
	state, versions, err := c.readID()
	if err != nil {
		return nil, err
	}
	return c.describeOne(state, versions)
}

func (c *call) getTextByID() (any, error) {
	state, versions, err := c.readID()
	if err != nil {
		return nil, err
	}
	described, err := c.describeOne(state, versions)
	return described.text, err
}

func (c *call) getByGUID() (any, error) {
	state, versions, err := c.readGUID()
	if err != nil {
		return nil, err
	}
	return c.describeOne(state, versions)
}

func (c *call) listVersionsOfID() (any, error) {
	_, versions, err := c.readID()
	var places []subjectVersion
	for _, v := range versions {
		if !v.Deleted || c.flag("deleted") {
			places = append(places, subjectVersion{v.Subject, v.Number})
		}
	}
	return page(c, places), err
}

func (c *call) listSubjectsOfID() (any, error) {
	_, versions, err := c.readID()
	var subjects []string
	for _, v := range versions {
		if !v.Deleted || c.flag("deleted") {
			subjects = append(subjects, v.Subject)
		}
	}
	return page(c, slices.Compact(subjects)), err
}

func (c *call) listIDsOfGUID() (any, error) {
	_, versions, err := c.readGUID()
	var ids []contextID
	for _, v := range versions {
		if id := (contextID{catalog.ContextOf(v.Subject), v.ID}); !slices.Contains(ids, id) {
			ids = append(ids, id)
		}
	}
	return ids, err
}

func (c *call) listTypes() (any, error) { return format.Types(), nil }

func (c *call) listSchemas() (any, error) {
	latest, err := c.Store.Latest(c.ctx)
	if err != nil {
		return nil, err
	}
	var list versionList
	subjects := latest.Subjects(c.prefix(), catalog.WithDeleted)
	if c.flag("aliases") {
		list.aliases = latest.Aliases(c.prefix())
	}
	for subject, aliases := range list.aliases {
		list.aliases[subject] = slices.DeleteFunc(aliases, func(alias string) bool { return !c.maySee(alias) })
		if len(list.aliases[subject]) > 0 {
			subjects = append(subjects, subject)
		}
	}
	slices.SortFunc(subjects, func(a, b string) int {
		return cmp.Or(cmp.Compare(catalog.ContextOf(a), catalog.ContextOf(b)), cmp.Compare(a, b))
	})
	for _, subject := range slices.Compact(subjects) {
		if c.maySee(subject) {
			list.versions = append(list.versions, c.versionsToList(latest, subject)...)
		}
	}
	list.versions = page(c, list.versions)
	return list, nil
}

func (c *call) versionsToList(latest *catalog.Catalog, subject string) []*catalog.Version {
	versions, _ := latest.Versions(subject, c.filter())
	if c.flag("latestOnly") {
		versions = versions[max(0, len(versions)-1):]
	}
	ruleType := c.query.Get("ruleType")
	return slices.DeleteFunc(versions, func(v *catalog.Version) bool { return ruleType != "" && !v.HasRule(ruleType) })
}

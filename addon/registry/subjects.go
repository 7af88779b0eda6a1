package registry

// The routes below /subjects and /compatibility.

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"

	"sluice/addon/registry/catalog"
	"sluice/internal/auth/acl"
)

// readSubject returns the latest catalog, and the subject that the path means in it. It checks no right.
func (c *call) readSubject() (*catalog.Catalog, string, error) {
	latest, err := c.Store.Latest(c.ctx)
	if err != nil {
		return nil, "", err
	}
	subject := latest.Dealias(c.scope())
	if elsewhere := latest.Locate(subject, c.filter()); c.maySee(elsewhere) {
		subject = elsewhere
	}
	return latest, subject, nil
}

func (c *call) readVersion(f catalog.Filter) (*catalog.Catalog, *catalog.Version, error) {
	number, err := c.version()
	if err != nil {
		return nil, nil, err
	}
	latest, subject, err := c.readSubject()
	if err != nil {
		return nil, nil, err
	}
	v, missing := latest.Version(subject, number, f)
	return latest, v, cmp.Or(c.requireVersion(latest, subject, v), missing)
}

func (c *call) proposal() (p catalog.Proposal, err error) {
	p.Normalize = c.flag("normalize")
	err = c.decode(&p)
	return p, err
}

func (c *call) listSubjects() (any, error) {
	latest, err := c.Store.Latest(c.ctx)
	if err != nil {
		return nil, err
	}
	hidden := func(subject string) bool { return !c.maySee(subject) }
	return page(c, slices.DeleteFunc(latest.Subjects(c.prefix(), c.filter()), hidden)), nil
}

func (c *call) listVersions() (any, error) {
	latest, err := c.Store.Latest(c.ctx)
	if err != nil {
		return nil, err
	}
	subject := latest.Dealias(c.scope())
	if err := c.require(acl.Describe, subject); err != nil {
		return nil, err
	}
	versions, err := latest.Versions(subject, c.filter())
	numbers := make([]int32, len(versions))
	for i, v := range versions {
		numbers[i] = v.Number
		if v.Deleted && c.flag("deletedAsNegative") {
			numbers[i] = -v.Number
		}
	}
	return page(c, numbers), err
}

func (c *call) getVersion() (any, error) {
	latest, v, err := c.readVersion(c.filter())
	if err != nil {
		return nil, err
	}
	return c.describe(latest, v)
}

func (c *call) getText() (any, error) {
	latest, v, err := c.readVersion(c.filter())
	if err != nil {
		return nil, err
	}
	described, err := c.describe(latest, v)
	return described.text, err
}

func (c *call) listReferrers() (any, error) {
	latest, v, err := c.readVersion(catalog.WithDeleted)
	if err != nil {
		return nil, err
	}
	var ids []int32
	for _, referrer := range c.visible(latest.Referrers(v, c.filter())) {
		ids = append(ids, referrer.ID)
	}
	return page(c, slices.Compact(ids)), nil
}

func (c *call) getByMetadata() (any, error) {
	latest, subject, err := c.readSubject()
	if err != nil {
		return nil, err
	}
	if err := c.require(acl.Describe, subject); err != nil {
		return nil, err
	}
	keys, values := c.query["key"], c.query["value"]
	if len(keys) != len(values) { // to drop a key would find a version that lacks it
		return nil, catalog.Errorf(http.StatusBadRequest, "Each parameter key needs a parameter value.")
	}
	properties := map[string]string{}
	for i := range keys {
		properties[keys[i]] = values[i]
	}
	v, err := latest.ByMetadata(subject, properties, c.filter())
	if err != nil {
		return nil, err
	}
	return c.describe(latest, v)
}

func (c *call) lookUp() (any, error) {
	p, err := c.proposal()
	if err != nil {
		return nil, err
	}
	latest, subject, err := c.readSubject()
	if err != nil {
		return nil, err
	}
	// A serializer looks up each file that its schema imports, so the caller may see only some versions.
	versions, _ := latest.Versions(subject, c.filter())
	versions = slices.DeleteFunc(versions, func(v *catalog.Version) bool { return !c.mayRead(latest, v) })
	if len(versions) == 0 {
		if err := c.require(acl.Describe, subject); err != nil {
			return nil, err
		}
	}
	if err := c.requireReferences(latest, subject, &p); err != nil {
		return nil, err
	}
	var v *catalog.Version
	err = c.work(func(parse catalog.Parser) (err error) {
		v, err = latest.LookUpAmong(parse, subject, p, versions)
		return err
	})
	if err != nil {
		return nil, err
	}
	return c.describe(latest, v)
}

func (c *call) register() (any, error) {
	c.registers = true
	p, err := c.proposal()
	if err != nil {
		return nil, err
	}
	return c.addVersion(func(*catalog.Catalog, string) (catalog.Proposal, error) { return p, nil })
}

func (c *call) changeTags() (any, error) {
	number, err := c.version()
	if err != nil {
		return nil, err
	}
	var change catalog.TagChange
	if err := c.decode(&change); err != nil {
		return nil, err
	}
	return c.addVersion(func(latest *catalog.Catalog, subject string) (catalog.Proposal, error) {
		v, err := latest.Version(subject, number, catalog.Live)
		if err != nil {
			return catalog.Proposal{}, err
		}
		return latest.Propose(v, change)
	})
}

// addVersion registers what propose returns. It calls propose only for a caller who may write the subject.
func (c *call) addVersion(propose func(latest *catalog.Catalog, subject string) (catalog.Proposal, error)) (any, error) {
	var planned *catalog.Catalog
	var v *catalog.Version
	err := c.change(func(latest *catalog.Catalog) (subject, description string, records []catalog.Record, err error) {
		planned = latest
		subject = latest.Dealias(c.scope())
		if err := c.require(acl.Write, subject); err != nil {
			return subject, "", nil, err
		}
		p, err := propose(latest, subject)
		if err != nil {
			return subject, "", nil, err
		}
		if c.Mirror != nil {
			p.Mirror = c.Mirror()
		}
		p.IDEpoch = c.IDEpoch() // after the log was read, so that it includes a loss that the log has had
		if err := c.requireReferences(latest, subject, &p); err != nil {
			return subject, "", nil, err
		}
		err = c.work(func(parse catalog.Parser) (err error) {
			v, records, err = latest.Register(parse, subject, p)
			return err
		})
		if err != nil {
			return subject, "", nil, err
		}
		return subject, fmt.Sprintf("registered version %d with ID %d", v.Number, v.ID), records, nil
	})
	if err != nil {
		return nil, err
	}
	described, err := c.describe(planned, v)
	return registration{ID: v.ID, Version: v.Number, GUID: described.GUID, Definition: described.Definition, text: described.text}, err
}

func (c *call) deleteVersion() (any, error) {
	asked, err := c.version()
	if err != nil {
		return nil, err
	}
	var number int32
	err = c.change(func(latest *catalog.Catalog) (subject, description string, records []catalog.Record, err error) {
		subject = latest.Dealias(c.scope())
		if err := c.require(acl.Delete, subject); err != nil {
			return subject, "", nil, err
		}
		number, records, err = latest.DeleteVersion(subject, asked, c.flag("permanent"))
		return subject, fmt.Sprintf("%s version %d", c.deletion(), number), records, err
	})
	return number, err
}

func (c *call) deleteSubject() (any, error) {
	var numbers []int32
	err := c.change(func(latest *catalog.Catalog) (subject, description string, records []catalog.Record, err error) {
		subject = latest.Dealias(c.scope())
		if err := c.require(acl.Delete, subject); err != nil {
			return subject, "", nil, err
		}
		numbers, records, err = latest.DeleteSubject(subject, c.flag("permanent"))
		return subject, fmt.Sprintf("%s all %d versions", c.deletion(), len(numbers)), records, err
	})
	return numbers, err
}

func (c *call) deletion() string {
	if c.flag("permanent") {
		return "permanently deleted"
	}
	return "soft-deleted"
}

func (c *call) checkCompatibility() (any, error) {
	p, err := c.proposal()
	if err != nil {
		return nil, err
	}
	latest, err := c.Store.Latest(c.ctx)
	if err != nil {
		return nil, err
	}
	subject := latest.Dealias(c.scope())
	if err := cmp.Or(c.require(acl.Describe, subject), c.requireReferences(latest, subject, &p)); err != nil {
		return nil, err
	}
	earlier, err := c.versionsToCheck(latest, subject)
	if err != nil {
		return nil, err
	}
	var messages []string
	err = c.work(func(parse catalog.Parser) (err error) {
		messages, err = latest.Check(parse, subject, p, earlier)
		return err
	})
	if refusal, ok := errors.AsType[*catalog.Error](err); ok && refusal.Code == catalog.InvalidSchema && c.flag("verbose") {
		return verdict{Messages: []string{refusal.Message}}, nil
	}
	result := verdict{Compatible: len(messages) == 0}
	if c.flag("verbose") {
		result.Messages = append([]string{}, messages...)
	}
	return result, err
}

// versionsToCheck returns no version for a missing subject, which is compatible with anything.
func (c *call) versionsToCheck(latest *catalog.Catalog, subject string) ([]*catalog.Version, error) {
	if _, one := c.path["version"]; !one {
		versions, _ := latest.Versions(subject, catalog.Live)
		return versions, nil
	}
	number, err := c.version()
	if err != nil {
		return nil, err
	}
	switch v, missing := latest.Version(subject, number, catalog.Live); {
	case missing == nil:
		return []*catalog.Version{v}, nil
	case number == catalog.Latest:
		return nil, nil
	}
	return nil, catalog.VersionError(number)
}

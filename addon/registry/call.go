package registry

import (
	"cmp"
	"context"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"sluice/addon/registry/catalog"
	"sluice/addon/registry/schema"
	"sluice/broker/security/audit"
	"sluice/broker/web"
)

// maxWork limits the time in which one request parses and compares, such as with all of a subject's
// versions. Package format limits each single step.
const maxWork = 5 * time.Second

// call is an admitted request. It belongs to the request's goroutine.
type call struct {
	*Server
	ctx      context.Context
	request  *http.Request
	query    url.Values
	actor    audit.Actor
	context  string            // of the subjects that name none
	confined bool              // the URL names the context
	path     map[string]string // the values of the route's wildcards
	metered  web.MeteredBody   // the request's body, whose memory is held until the response is sent
	body     []byte            // nil until decode has read it; a handler that runs again needs it again
	ignored  []string          // the fields and parameters that have had no effect, for the Warning header
	// registers is set by the handler of a registration, before anything can refuse that.
	registers bool
}

// flag returns a Boolean parameter. Python's client sends "True".
func (c *call) flag(name string) bool {
	value := strings.ToLower(c.query.Get(name))
	if value != "true" && value != "false" && value != "" {
		c.ignore(name)
	}
	return value == "true"
}

// number returns an integer parameter, or 0.
func (c *call) number(name string) int {
	n, err := strconv.Atoi(cmp.Or(c.query.Get(name), "0"))
	if err != nil {
		c.ignore(name)
		return 0
	}
	return n
}

// maxIgnored bounds the Warning header.
const maxIgnored = 10

// ignore notes input that has no effect. To refuse it would break a client that is newer than this server.
func (c *call) ignore(names ...string) {
	for _, name := range names {
		name = url.QueryEscape(schema.Abbreviate(name))
		if len(c.ignored) < maxIgnored && !slices.Contains(c.ignored, name) {
			c.ignored = append(c.ignored, name)
		}
	}
}

func (c *call) filter() catalog.Filter {
	switch {
	case c.flag("deletedOnly"):
		return catalog.OnlyDeleted
	case c.flag("deleted"):
		return catalog.WithDeleted
	}
	return catalog.Live
}

// scope returns the subject in the path, or else the call's context.
func (c *call) scope() string { return catalog.Within(c.context, c.path["subject"]) }

// version returns the version in the path.
func (c *call) version() (int32, error) {
	text := strings.TrimSpace(c.path["version"])
	if strings.EqualFold(text, "latest") {
		return catalog.Latest, nil
	}
	number, err := strconv.ParseInt(text, 10, 32)
	if err != nil || number < 1 && number != catalog.Latest {
		return 0, catalog.Errorf(catalog.InvalidVersion, `The specified version '%s' is not a valid version id. Allowed values are between [1, 2^31-1] and the string "latest"`, text)
	}
	return int32(number), nil
}

// prefix returns the subjectPrefix parameter. By default a list covers every context, unless the URL
// names one.
func (c *call) prefix() string {
	if !c.query.Has("subjectPrefix") && !c.confined {
		return catalog.AnyContext
	}
	return catalog.Within(c.context, c.query.Get("subjectPrefix"))
}

// page returns the part of a list that the offset and limit parameters select. It is never nil.
func page[T any](c *call, list []T) []T {
	offset, limit := c.number("offset"), c.number("limit")
	if limit <= 0 {
		limit = math.MaxInt
	}
	list = list[min(max(offset, 0), len(list)):]
	return append([]T{}, list[:min(limit, len(list))]...)
}

// work runs f, which parses or compares schemas, once it is the call's turn.
func (c *call) work(f func(catalog.Parser) error) error {
	busy := catalog.Errorf(http.StatusServiceUnavailable, "The registry is busy with other schemas.")
	select {
	case c.working <- struct{}{}:
		defer func() { <-c.working }()
	case <-c.ctx.Done():
		return busy
	}
	deadline := time.Now().Add(maxWork)
	return f(func(source schema.Source) (schema.Schema, error) {
		asked := time.Now()
		if asked.After(deadline) {
			// The cause may be a busy machine, and the next attempt finds in the cache what this one has parsed.
			return nil, catalog.Errorf(http.StatusServiceUnavailable, "Parsing and comparing the subject's versions took more than %v. "+
				"Try again. If it keeps happening, delete old versions or choose a level that is not transitive.", maxWork)
		}
		// The wait for other requests is not this one's work.
		parsed, err := c.Schemas.ParseInTurn(c.ctx, source, func() { deadline = deadline.Add(time.Since(asked)) })
		if c.ctx.Err() != nil {
			return nil, busy
		}
		return parsed, err
	})
}

// change writes what plan returns, and audits it unless there was nothing to write. Like the records,
// the description is that of plan's last run.
func (c *call) change(plan func(*catalog.Catalog) (scope, description string, records []catalog.Record, err error)) error {
	var scope, description string
	var records []catalog.Record
	err := c.Store.Write(c.ctx, func(latest *catalog.Catalog) (_ []catalog.Record, err error) {
		scope, description, records, err = plan(latest)
		return records, err
	})
	if err == nil && len(records) > 0 {
		c.Audit.Change(c.actor, "Subject:"+scope, description)
	}
	return err
}

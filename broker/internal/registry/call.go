package registry

import (
	"context"
	"math"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"sluice/broker/internal/registry/catalog"
	"sluice/broker/internal/security/audit"
	"sluice/internal/schema"
)

// maxWork limits the time in which one request parses and compares, such as with all of a subject's
// versions. Package format limits each single step.
const maxWork = 5 * time.Second

// call is an admitted request. It belongs to the request's goroutine.
type call struct {
	*Server
	ctx       context.Context
	request   *http.Request
	query     url.Values
	actor     audit.Actor
	context   string            // of the subjects that name none
	path      map[string]string // the values of the route's wildcards
	bodyBytes int64             // charged to Server.bodies until the response is sent
}

// flag returns a Boolean parameter. Python's client sends "True".
func (c *call) flag(name string) bool { return strings.EqualFold(c.query.Get(name), "true") }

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
	if !c.query.Has("subjectPrefix") && c.context == catalog.DefaultContext {
		return catalog.AnyContext
	}
	return catalog.Within(c.context, c.query.Get("subjectPrefix"))
}

// page returns the part of a list that the offset and limit parameters select. It is never nil.
func page[T any](c *call, list []T) []T {
	offset, _ := strconv.Atoi(c.query.Get("offset"))
	limit, err := strconv.Atoi(c.query.Get("limit"))
	if err != nil || limit <= 0 {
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
			return nil, catalog.Errorf(catalog.TooLarge, "Parsing and comparing the subject's versions takes more than %v. Delete old versions, or choose a level that is not transitive.", maxWork)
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

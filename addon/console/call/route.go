package call

import (
	"context"
	"reflect"
	"time"

	"sluice/broker/web/guard"
	"sluice/broker/web/route"
)

const (
	RequestTimeout = 20 * time.Second
	// LargeBodyBytes fits a record of Kafka's default maximum size, even in escaped JSON. It also fits an
	// offset for each of 50,000 partitions.
	LargeBodyBytes = 8 << 20
)

// A need is what a route requires of sluice.console.access and of the admin port's guard.
type need struct {
	level  Level
	access guard.Access
}

var (
	Describes = need{Metadata, guard.Read}
	Reads     = need{Read, guard.Read}
	Writes    = need{Write, guard.Write}
	Destroys  = need{Write, guard.Destroy}
)

type Empty = route.Empty

// Route returns a route whose handler acts as a Kafka client of the caller.
func Route[Req, Resp any](c Console, pattern string, n need, summary string, handle func(*Call, Req) (Resp, error)) route.Route {
	return c.Restrict(n, route.JSON(pattern, n.access, summary, func(ctx context.Context, request Req) (response Resp, err error) {
		err = c.admit(ctx, n, request, func(c *Call) (err error) {
			response, err = handle(c, request)
			return err
		})
		replaceNilSlices(reflect.ValueOf(&response))
		return response, err
	}))
}

// admit runs a request's handler within the console's limits.
func (c Console) admit(ctx context.Context, n need, request any, handle func(*Call) error) error {
	if q, isPaged := request.(interface{ checkPaging() error }); isPaged {
		if err := q.checkPaging(); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, RequestTimeout)
	defer cancel()
	if n == Reads {
		leave, err := Enter(ctx, c.Shared.reads)
		if err != nil {
			return err
		}
		defer leave()
	}
	return c.Run(ctx, request, func(c *Call) error {
		c.Patient = n.level == Write
		return handle(c)
	})
}

func (c Console) Restrict(n need, r route.Route) route.Route {
	return r.GuardedBy(guard.Guard.AsCaller).When(func() error { return c.Level.require(n.level) })
}

// replaceNilSlices makes empty lists encode as [] instead of null, as their schemas promise.
func replaceNilSlices(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		replaceNilSlices(v.Elem())
	case reflect.Struct:
		for _, field := range v.Fields() {
			replaceNilSlices(field)
		}
	case reflect.Slice:
		if v.IsNil() && v.CanSet() {
			v.Set(reflect.MakeSlice(v.Type(), 0, 0))
		}
		if v.Type().Elem().Kind() == reflect.Struct {
			for i := range v.Len() {
				replaceNilSlices(v.Index(i))
			}
		}
	}
}

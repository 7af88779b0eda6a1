package registry

import (
	"errors"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"sluice/addon/registry/catalog"
	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/format"
)

// A client repeats a request after a 503, but takes a 422 for a verdict on its schema.
func TestWork_EndsWithARetriableStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &call{Server: &Server{Schemas: new(format.Cache), working: make(chan struct{}, 1)}, ctx: t.Context()}
		for spent, want := range map[time.Duration]int{maxWork: 0, maxWork + 1: http.StatusServiceUnavailable} {
			err := c.work(func(parse catalog.Parser) error {
				<-time.After(spent)
				_, err := parse(schema.Source{Type: schema.Avro, Text: `"int"`})
				return err
			})
			refused, _ := errors.AsType[*catalog.Error](err)
			if (err == nil) != (want == 0) || err != nil && (refused == nil || int(refused.Code) != want) {
				t.Errorf("after %v: got %v, want the status %d", spent, err, want)
			}
		}
	})
}

package api_test

import (
	"reflect"
	"testing"
)

// The world has none of the optional dependencies.
func TestProduceAndFetch_GetEveryDependency(t *testing.T) {
	world(t, nil, func(w *partitionsWorld) {
		for _, handler := range w.handlers.RecordHandlers() {
			for field, value := range reflect.ValueOf(handler).Elem().Fields() {
				if field.IsExported() && value.IsZero() {
					t.Errorf("%T lacks %s", handler, field.Name)
				}
			}
		}
	})
}

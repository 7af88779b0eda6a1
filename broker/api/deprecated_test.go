package api

import (
	"context"
	"errors"
	"testing"

	"sluice/internal/broker/peer/noderpc"
)

func TestDeps_ReleasedFieldsStillServeCalls(t *testing.T) {
	step := func(name string) func(context.Context, []byte) error {
		return func(context.Context, []byte) error { return errors.New(name) }
	}
	query := func(name string) func([]byte) ([]byte, error) {
		return func([]byte) ([]byte, error) { return nil, errors.New(name) }
	}
	released := &Handlers{Deps: Deps{
		Restore: step("restore"), Mirror: step("mirror"),
		Inspect: query("inspect"), Unread: query("unread"), Survey: query("survey"), Health: query("health"), ConsoleReport: query("console"),
	}}
	for method, want := range map[noderpc.Method]string{
		noderpc.Restore: "restore", noderpc.Claim: "restore", noderpc.Mirror: "mirror", noderpc.Inspect: "inspect",
		noderpc.Unread: "unread", noderpc.Survey: "survey", noderpc.Health: "health", noderpc.Report: "console",
	} {
		if _, err := released.handlerOf(method)(t.Context(), nil); err.Error() != want {
			t.Errorf("%s reaches %v", method, err)
		}
		if new(Handlers).handlerOf(method) != nil {
			t.Errorf("%s has a handler without a field", method)
		}
	}
}

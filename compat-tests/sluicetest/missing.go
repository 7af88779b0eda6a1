package sluicetest

import (
	"fmt"
	"os"
	"testing"
)

// strictVariable turns a missing prerequisite into a failure when it is not empty. .ci/run and
// `make test-full` set it, because the skips of a passing run go unread.
const strictVariable = "SLUICE_TEST_STRICT"

// Missing reports that a part of the test cannot run because the machine lacks a prerequisite, such
// as root, nftables, Wine or a container engine. The test continues, and fails in a strict run.
func Missing(t testing.TB, format string, args ...any) {
	t.Helper()
	message := "NOT TESTED: " + fmt.Sprintf(format, args...)
	if os.Getenv(strictVariable) == "" {
		t.Log(message)
		return
	}
	t.Errorf("%s\n%s is set, so the test may not be skipped.", message, strictVariable)
}

// SkipMissing is Missing for a prerequisite of the whole test, which it ends. Use it instead of
// t.Skip whenever the reason is the machine.
func SkipMissing(t testing.TB, format string, args ...any) {
	t.Helper()
	Missing(t, format, args...)
	t.SkipNow() // A test that has failed stays failed.
}

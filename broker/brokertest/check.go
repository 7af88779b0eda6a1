package brokertest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice/internal/clock"
	"sluice/internal/retry"
)

// Must fails the test if the last of a call's results is an error.
func (c *Cluster) Must(results ...any) {
	c.Helper()
	if err := results[len(results)-1]; err != nil {
		c.Fatal(err)
	}
}

// Equal compares a value with its expected default format.
func (c *Cluster) Equal(got any, want string) {
	c.Helper()
	if fmt.Sprint(got) != want {
		c.Fatalf("got  %v\nwant %s", got, want)
	}
}

// Contains checks that a value's default format contains a text.
func (c *Cluster) Contains(got any, want string) {
	c.Helper()
	if !strings.Contains(fmt.Sprint(got), want) {
		c.Fatalf("got %v, want it to contain %s", got, want)
	}
}

// Logged checks a field of all warnings and errors whose message contains a text. want has the values,
// separated by spaces.
func (c *Cluster) Logged(text, field, want string) {
	c.Helper()
	c.Quiesce()
	var values []string
	for _, entry := range c.Logs.FilterMessageSnippet(text).All() {
		values = append(values, fmt.Sprint(entry.ContextMap()[field]))
	}
	c.Equal(strings.Join(values, " "), want)
}

// Warnings returns the distinct warnings and errors of all nodes, one on each line.
func (c *Cluster) Warnings() string {
	var lines []string
	for _, e := range c.Logs.All() {
		if line := fmt.Sprintln(e.Level, e.Message, e.ContextMap()); !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, "")
}

// Pass lets virtual time pass. Outside a bubble it fails the test, which should use Eventually.
func (c *Cluster) Pass(d time.Duration) {
	c.Helper()
	if !inBubble() {
		c.Fatal("Pass would wait in real time")
	}
	c.Must(clock.Sleep(c.Context(), clock.System(), d))
	c.Quiesce()
}

// Eventually is Until for a condition that cannot fail.
func (c *Cluster) Eventually(what string, done func() bool) {
	c.Helper()
	Until(c.T, what, func(context.Context) (bool, error) { return done(), nil })
	c.Quiesce()
}

// patience ends a wait for what will never happen. A busy machine takes far less.
const patience = 3 * time.Minute

func noJitter() float64 { return 0 }

// Until repeats an attempt until it is done without an error. After three minutes it fails the test
// with what, the awaited event, and the last error.
func Until(t *testing.T, what string, attempt func(context.Context) (done bool, err error)) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	var last error
	for range (retry.Policy{First: 25 * time.Millisecond, Max: 200 * time.Millisecond, Random: noJitter}).Loop(ctx) {
		done, err := attempt(ctx)
		if done && err == nil {
			return
		}
		last = err
	}
	t.Fatalf("timed out: %s (last error: %v)", what, last)
}

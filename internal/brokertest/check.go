package brokertest

import (
	"fmt"
	"strings"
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

// Logged checks a field of all warnings and errors whose message contains a text.
func (c *Cluster) Logged(text, field, want string) {
	c.Helper()
	var values []string
	for _, entry := range c.Logs.FilterMessageSnippet(text).All() {
		values = append(values, fmt.Sprint(entry.ContextMap()[field]))
	}
	c.Equal(strings.Join(values, " "), want)
}

// Pass lets virtual time pass. In real time, use Eventually.
func (c *Cluster) Pass(d time.Duration) { c.Must(clock.Sleep(c.Context(), clock.System(), d)) }

// Eventually waits until done is true, for at most three minutes. what names the awaited event.
func (c *Cluster) Eventually(what string, done func() bool) {
	c.Helper()
	noJitter := func() float64 { return 0 }
	polling := retry.Policy{First: 25 * time.Millisecond, Max: 200 * time.Millisecond, Patience: 3 * time.Minute, Random: noJitter}
	if polling.Until(c.Context(), done) != nil {
		c.Fatalf("timed out waiting for %s", what)
	}
}

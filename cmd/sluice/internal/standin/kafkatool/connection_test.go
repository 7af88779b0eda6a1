package kafkatool

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"regexp"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/client/offsets"
	"sluice/cmd/sluice/internal/cli/connect"
)

// The advice for each failure of a connection must name no flag that Kafka's tools lack.
func TestAdviceNamesOnlyTheToolsFlags(t *testing.T) {
	flag := regexp.MustCompile(`--[a-z][\w-]*`)
	failures := []error{
		context.DeadlineExceeded, io.EOF, kerr.SaslAuthenticationFailed, kerr.UnsupportedSaslMechanism,
		&net.OpError{Op: "remote error", Err: errors.New("certificate required")}, &offsets.NoLeaderError{Code: kerr.LeaderNotAvailable},
	}
	for _, security := range []connect.Security{{}, {TLS: true}, {Mechanism: "PLAIN", Password: "p"}, {TLS: true, Mechanism: "PLAIN", Password: "p"}} {
		c, err := connect.Target{Seeds: []string{"127.0.0.1:1"}, Security: security}.Client(time.Second)
		if err != nil {
			t.Fatal(err)
		}
		c.Wording = propertyWording
		for _, failure := range failures {
			if advice := connect.Failure(c, failure).Error(); flag.MatchString(advice) {
				t.Error(advice)
			}
		}
		c.Close()
	}
}

func TestCheckClasses_RefusesAnUnresolvedPlaceholder(t *testing.T) {
	if err := checkClasses(settings{"config.providers": "env", "ssl.key.password": "${env:KEY}"}); err == nil {
		t.Error("the placeholder would become the password")
	}
}

func TestUntilAnswered_ReturnsTheErrorOfTheLastWholeAttempt(t *testing.T) {
	for whole, want := range []error{context.DeadlineExceeded, io.EOF} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			attempts := 0
			err := untilAnswered(ctx, func(ctx context.Context) error {
				attempts++
				if attempts <= whole {
					return io.EOF
				}
				<-ctx.Done()
				return ctx.Err()
			})
			if !errors.Is(err, want) {
				t.Errorf("got %v, want %v", err, want)
			}
		})
	}
}

// lateContext ends after its deadline, as any does on a busy machine.
type lateContext struct {
	context.Context
	deadline time.Time
}

func (c lateContext) Deadline() (time.Time, bool) { return c.deadline, true }

func TestUntilAnswered_IgnoresASocketsTimeoutAtTheDeadline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ends, cancel := context.WithTimeout(t.Context(), time.Minute+time.Millisecond)
		defer cancel()
		ctx, attempts := lateContext{ends, time.Now().Add(time.Minute)}, 0
		err := untilAnswered(ctx, func(context.Context) error {
			attempts++
			if attempts == 1 {
				return io.EOF
			}
			time.Sleep(time.Until(ctx.deadline))
			return os.ErrDeadlineExceeded
		})
		if !errors.Is(err, io.EOF) {
			t.Errorf("got %v, want EOF", err)
		}
	})
}

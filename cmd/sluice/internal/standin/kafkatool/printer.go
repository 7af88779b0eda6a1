package kafkatool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/output"
)

const (
	maxPollRecords = 10_000
	fetchWait      = 500 * time.Millisecond // Java's fetch.max.wait.ms
)

// recordOutcome is what became of a polled record.
type recordOutcome int

const (
	printed recordOutcome = iota // or it is a transaction marker
	skipped                      // it could not be deserialized
	unread                       // the tool stopped before it
)

// errOutputClosed means that the reader of the output, such as head, has exited.
var errOutputClosed = errors.New("standard output is closed")

// printer is the part that the two console consumers share.
type printer struct {
	*invocation
	limit                    int32 // negative for none
	timeoutMs                int64 // negative for none
	skipErrors, systemEvents bool
	formatter                *formatterFlags

	format    recordFormat // set by loadFormat
	processed int64        // records printed or skipped
}

func (in *invocation) printerFlags() *printer {
	p := &printer{invocation: in, formatter: in.formatterFlags()}
	in.flags.Int32Var(&p.limit, "max-messages", -1, "exit after this many records")
	in.flags.Int64Var(&p.timeoutMs, "timeout-ms", -1, "exit when no record arrives for this long")
	in.flags.BoolVar(&p.systemEvents, "enable-systest-events", false, "print shutdown_complete at the end")
	return p
}

func (p *printer) loadFormat() (err error) {
	p.format, err = p.newRecordFormat(p.formatter)
	return err
}

// nextCount returns how many records to ask for, from 1 to most.
func (p *printer) nextCount(most int32) int32 {
	if p.limit < 0 {
		return most
	}
	return max(min(p.limit-int32(p.processed), most), 1)
}

// consume prints records until the limit, the timeout, a signal or a closed pipe. It calls settle
// for every polled record, in order.
func (p *printer) consume(ctx context.Context, c *connect.Client, settle func(*kgo.Record, recordOutcome)) error {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	signal.Ignore(syscall.SIGPIPE) // a write error lets the consumer leave its group
	var err error
	for err == nil && p.processed != int64(p.limit) {
		fetches := p.poll(ctx, c)
		for r := range fetches.RecordsAll() {
			outcome := unread
			if err == nil {
				outcome, err = p.print(r)
			}
			settle(r, outcome)
		}
		for _, e := range fetches.Errors() {
			if !kerr.IsRetriable(e.Err) {
				err = cmp.Or(err, e.Err)
			}
		}
		c.AllowRebalance()
	}
	fmt.Fprintf(p.Err, "Processed a total of %d messages\n", p.processed)
	if p.systemEvents {
		p.printf("shutdown_complete\n")
	}
	if errors.Is(err, context.Canceled) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, errOutputClosed) {
		return nil
	}
	return c.Explain(err)
}

func (p *printer) poll(ctx context.Context, c *connect.Client) kgo.Fetches {
	if p.timeoutMs >= 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, milliseconds(p.timeoutMs))
		defer cancel()
	}
	return c.PollRecords(ctx, int(p.nextCount(maxPollRecords)))
}

func (p *printer) print(r *kgo.Record) (recordOutcome, error) {
	if r.Attrs.IsControl() {
		return printed, nil
	}
	line, err := p.format.render(r)
	if err != nil && p.skipErrors {
		fmt.Fprintln(p.Err, "Skipping a record:", output.CleanLines(err.Error()))
		p.processed++
		return skipped, nil
	}
	if err == nil {
		_, err = output.ForRecords(p.Out).Write(line)
	}
	if errors.Is(err, syscall.EPIPE) {
		return unread, errOutputClosed
	}
	if err != nil {
		return unread, err
	}
	p.processed++
	return printed, nil
}

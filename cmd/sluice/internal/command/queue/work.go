package queue

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"

	"github.com/spf13/cobra"

	"sluice/client/queue"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/cmd/sluice/internal/command/schema"
)

var workHelp = fmt.Sprintf(`Run a command for each job of a queue, without a shell. The job's value is on standard input, and its lock
is renewed while the command runs. Exit code 0 accepts the job, %d sends it to the dead letters, and any other end retries it.
If the queue has no dead letters, %[1]d retries the job too, and a job that fails its last delivery is dropped.

The first SIGINT or SIGTERM lets the running commands finish. A second one kills them, and their jobs are retried.

With --decode, the command gets JSON for a key or value that names a registered schema. A job that cannot be decoded is
retried like one that has failed. If the registry fails, the worker stops.

  SLUICE_JOB_QUEUE, _TOPIC, _PARTITION, _OFFSET, _TIMESTAMP_MS
  SLUICE_JOB_DELIVERY     1 for the first attempt
  SLUICE_JOB_BYTES        the length of the value
  SLUICE_JOB_KEY          unset if the key is null
  SLUICE_JOB_HEADER_NAME  NAME is in upper case, with _ for all but ASCII letters and digits; the last header counts
  SLUICE_JOB_BASE64_KEY, SLUICE_JOB_BASE64_HEADER_NAME
                          set instead if the bytes are not UTF-8 or contain NUL
  SLUICE_JOB_OMITTED      how many of these did not fit the %[2]d KiB for the key and headers`, rejectCode, maxMetadataBytes>>10)

func newWork() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "work QUEUE [flags] -- COMMAND [ARGUMENT...]",
		Short: "Run a command for each job",
		Long:  workHelp,
		Example: `  sluice queue work jobs --concurrency 4 -- ./resize.sh
  sluice queue work jobs --max 1 -- sh -c 'echo "attempt $SLUICE_JOB_DELIVERY: $(cat)"'`,
		Args: exit.Args(func(cmd *cobra.Command, args []string) error {
			if cmd.ArgsLenAtDash() != 1 || len(args) < 2 {
				return errors.New("want a queue, then --, then a command")
			}
			return nil
		}),
	}
	var flags connect.Flags
	var options queue.WorkOptions
	cmd.Flags().IntVar(&options.Concurrency, "concurrency", 1, fmt.Sprintf("run up to `N` commands at a time, at most %d", queue.MaxConcurrency))
	cmd.Flags().IntVarP(&options.Max, "max", "n", 0, "stop after `N` deliveries")
	flags.Add(cmd)
	var decoding schema.DecodeFlags
	decoding.Add(cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if options.Concurrency < 1 || options.Concurrency > queue.MaxConcurrency {
			return exit.Usagef("--concurrency must be from 1 to %d", queue.MaxConcurrency)
		}
		if cmd.Flags().Changed("max") && options.Max < 1 {
			return exit.Usagef("--max must be at least 1")
		}
		handler := program{Args: args[1:], Stdout: cmd.OutOrStdout(), Stderr: cmd.ErrOrStderr()}
		if err := handler.Check(); err != nil {
			return exit.With(exit.Usage, err)
		}
		decoder, err := decoding.Open(&flags, cmd.ErrOrStderr())
		if err != nil {
			return err
		}
		c, err := flags.Open(cmd.Context())
		if err != nil {
			return err
		}
		defer c.Close()
		options.StartTimeout = c.Timeout()
		return explain(c, work(cmd.Context(), queue.NewClient(c.Client), args[0], options, handler, decoder))
	}
	return cmd
}

func work(ctx context.Context, c *queue.Client, name string, options queue.WorkOptions, handler program, decoder *schema.Decoder) error {
	log := handler.Stderr
	running, kill := context.WithCancel(ctx)
	defer kill()
	fetching, drain := context.WithCancel(running)
	defer drain()

	signals := make(chan os.Signal, 2)
	signal.Notify(signals, os.Interrupt, syscall.SIGTERM)
	defer signal.Stop(signals)
	go exit.OnSignals(running, signals, func(os.Signal) {
		drain()
		fmt.Fprintln(log, "stopping after the running commands; another signal kills them")
	}, kill)

	options.Handle = func(job queue.Job) (queue.Outcome, error) {
		decoded, fault, err := decoder.Decode(running, job.Record)
		switch {
		case err != nil:
			return queue.Outcome{}, err
		case fault != nil:
			return queue.Outcome{Verdict: queue.Retry, Reason: fault.Error()}, nil //nolint:nilerr // the job fails, not the worker
		}
		job.Record = decoded.Record
		return handler.Run(running, job)
	}
	options.Done = func(job queue.Job, outcome queue.Outcome, lost error) { writeOutcome(log, job, outcome, lost) }
	options.Warn = func(err error) { fmt.Fprintln(log, output.Clean(err.Error()+"; retrying")) }
	err := c.Work(fetching, name, options)
	if running.Err() != nil {
		return errors.New("killed the running commands")
	}
	return err
}

// writeOutcome reports every job that is not known to be accepted.
func writeOutcome(w io.Writer, job queue.Job, outcome queue.Outcome, lost error) {
	var result string
	switch {
	case lost != nil:
		result = "the job may run again, because " + lost.Error()
	case outcome.Verdict == queue.Retry:
		result = "released"
	case outcome.Verdict == queue.Reject:
		result = "rejected"
	default:
		return
	}
	fmt.Fprintln(w, output.Clean(fmt.Sprintf("%s-%d offset %d, delivery %d: %s; %s", job.Topic, job.Partition, job.Offset, job.Delivery, outcome.Reason, result)))
}

package serve

// `sluice run` is a fixture for any program. The broker runs in this process, so it cannot be left
// behind, and the command is a child in the same process group, so it shares the terminal.

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"strings"
	"syscall"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"go.uber.org/zap"

	"sluice/addon/fixture"
	"sluice/broker/assembly/hooks"
	"sluice/cmd/sluice/internal/cli/child"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/memory"
)

type runFlags struct {
	serveFlags
	variables []string // the names of --env
}

func NewRunCommand() *cobra.Command {
	f := runFlags{fixture: true}
	cmd := &cobra.Command{
		Use:   "run [flags] -- COMMAND [ARGUMENT...]",
		Short: "Run a command, such as a test suite, with a broker of its own",
		Long: `Start a broker in memory, run the command, and stop the broker. Most test suites have a fixed
address, so give that to --listen; without it, the broker takes a free port. The other flags that
configure the broker of "sluice serve" apply too.

The command finds the address in $KAFKA_BOOTSTRAP_SERVERS, $SPRING_KAFKA_BOOTSTRAP_SERVERS and
$SLUICE_BOOTSTRAP, so the sluice commands that it runs need no flags. --schema-registry also sets
$SCHEMA_REGISTRY_URL, and --sqs sets $AWS_ENDPOINT_URL_SQS.

Standard input and output, signals and the exit code are the command's. The broker's warnings go to
standard error, and after a failure so do the requests of producers and consumers that it has refused.
If no client has connected when the command ends, one line says so.`,
		Example: `  sluice run --listen localhost:9092 -- cargo test
  sluice run -- ./mvnw test
  sluice run --env KAFKA_BROKERS -- npm test
  sluice run --listen localhost:9092 --schema-registry localhost:0 -- dotnet test`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if len(args) == 0 || args[0] == "" {
				return exit.Usagef("name the command to run, as in: sluice run -- cargo test")
			}
			for _, name := range f.variables {
				if name == "" || strings.ContainsAny(name, "=, ") {
					return exit.Usagef("--env %q: want the name of one variable, which gets the broker's address", name)
				}
			}
			if err := f.complete(cmd); err != nil {
				return err
			}
			command := child.New(args)
			if err := f.run(cmd.Context(), command); err != nil {
				return err
			}
			return child.ExitLike(command.ProcessState)
		},
	}
	flags := cmd.Flags()
	flags.SetInterspersed(false) // the flags after the command are its own, also without "--"
	f.addBrokerFlags(flags)
	flags.VisitAll(describeForRun)
	flags.StringArrayVar(&f.variables, "env", nil, "also put the broker's address in the variable `NAME`; may be given several times")
	return cmd
}

// runUsages has the help of the common flags of serve. That of serve gives defaults that a run lacks.
var runUsages = map[string]string{
	"listen":          "serve clients on `HOST:PORT`, such as localhost:9092 (default a free port)",
	"init":            "create the topics, queues, schemas, users and records of this set-up `FILE` first",
	"set":             "set a Kafka broker config, `KEY=VALUE`; may be given several times",
	"nodes":           "run a cluster of `N` nodes",
	"schema-registry": "also serve the schema registry on `HOST:PORT`; port 0 selects a free one",
}

func describeForRun(f *pflag.Flag) {
	if usage, listed := runUsages[f.Name]; listed {
		f.Usage = usage
	} else {
		output.OmitFromHelp(f)
	}
}

// run returns nil if the broker has served until the child ended, with whatever status.
func (f runFlags) run(ctx context.Context, command *exec.Cmd) error {
	log, level, err := newLogger(f.logLevel, f.logFormat)
	if err != nil {
		return err
	}
	defer func() { _ = log.Sync() }() // fails only if the log is blocked
	tuning, err := chooseTuning(os.Getenv, memory.CgroupLimit())
	if err != nil {
		return err
	}
	// Unlike serve, this neither coarsens the timers nor ignores SIGPIPE: the child would inherit both.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGPIPE)
	tuning.limitMemory()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go tuning.manageHeap(ctx)

	c, err := f.brokerConfig(log)
	if err != nil {
		return err
	}
	c.LogLevel = &level
	c.Hooks.FixtureKey = f.configureFixture(&c)
	var clients hooks.Clients
	c.Hooks.Clients = &clients
	b, err := f.start(ctx, c)
	if err != nil {
		return err
	}
	command.Env = childEnvironment(b, c.Users, f.variables)
	err = child.Run(command)
	switch {
	case err != nil: // the command has not run
	case !clients.Connected():
		showUnused(b, log, len(f.listens) > 0)
	case !command.ProcessState.Success():
		showRefusals(ctx, b, c.Hooks.FixtureKey, log)
	}
	return errors.Join(err, stopBroker(ctx, b))
}

// showUnused explains a command that has missed its broker. Its tests may have timed out, or have passed
// on another broker.
func showUnused(b running, log *zap.Logger, addressGiven bool) {
	_ = log.Sync() // so that the queued warnings come first; fails only if the log is blocked
	text := "sluice: no client has connected to the broker at " + strings.Join(b.Addresses(), ",")
	if !addressGiven {
		text += "; give the tests' fixed address with --listen HOST:PORT, or the variable that they read with --env NAME"
	}
	fmt.Fprintln(os.Stderr, text)
}

// showRefusals repeats at the end of the output what the warnings may have said long before.
func showRefusals(ctx context.Context, b running, key string, log *zap.Logger) {
	if b.Nodes()[0].AdminAddress() == "" { // --admin off
		return
	}
	refusals, err := fixture.Refusals(ctx, ownerURL(b, key))
	if err != nil {
		log.Warn("failed to list the refused requests", zap.Error(err))
	}
	_ = log.Sync() // so that the queued warnings come first; fails only if the log is blocked
	for _, refusal := range refusals {
		fmt.Fprintln(os.Stderr, "sluice:", output.Clean(refusal))
	}
}

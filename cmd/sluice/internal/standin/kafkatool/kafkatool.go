// Package kafkatool lets the binary stand in for Kafka's command-line tools in health checks, init
// steps and tutorials. Each front end reproduces its tool's standard output and exit code, and
// either accepts each of the tool's flags or refuses it by name.
package kafkatool

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"sluice/cmd/sluice/internal/cli/output"
)

// A tool is a front end.
type tool func(context.Context, *invocation) error

// tools maps each name to its front end. image/tools lists these names and those of missingTools.
var tools = map[string]tool{
	"kafka-topics":                 topics,
	"kafka-console-producer":       consoleProducer,
	"kafka-console-consumer":       consoleConsumer,
	"kafka-console-share-consumer": consoleShareConsumer,
	"kafka-consumer-groups":        consumerGroups,
	"kafka-share-groups":           shareGroups,
	"kafka-configs":                configs,
	"kafka-client-metrics":         clientMetrics,
	"kafka-acls":                   aclsCommand,
	"kafka-broker-api-versions":    brokerAPIVersions,
	"kafka-cluster":                cluster,
	"kafka-get-offsets":            getOffsets,
	"kafka-delete-records":         deleteRecords,
	"kafka-transactions":           transactionsCommand,
	"kafka-leader-election":        leaderElection,
	"kafka-reassign-partitions":    reassignPartitions,
	"kafka-log-dirs":               logDirs,
	"kafka-producer-perf-test":     producerPerfTest,
	"kafka-metadata-quorum":        metadataQuorum,
	"kafka-storage":                storage,
	"kafka-server-start":           serverStart,
	"cub":                          cub,
}

// errDone ends a tool successfully before it connects.
var errDone = errors.New("done")

// Process is the environment that a tool runs in.
type Process struct {
	In       io.Reader
	Out, Err io.Writer
	Environ  []string                   // as from os.Environ
	Start    time.Time                  // the reference for relative times
	Sluice   func(args ...string) error // runs one of Sluice's own commands
}

// Run runs the tool named by argv[0] (a link to the binary) or argv[1] (`sluice kafka-topics`),
// with or without ".sh". It reports false if neither names a tool.
func Run(ctx context.Context, argv []string, p Process) (exitCode int, isTool bool) {
	for i, arg := range argv[:min(2, len(argv))] {
		if i == 0 {
			arg = filepath.Base(arg)
		}
		name := strings.TrimSuffix(strings.TrimSuffix(arg, ".sh"), ".exe")
		run, ok := tools[name]
		switch {
		case ok:
		case missingTools[name] != "":
			run = missing(missingTools[name])
		case i == 1 && strings.HasPrefix(name, "kafka-"): // the binary itself may have such a name
			run = missing("it has " + strings.Join(slices.Sorted(maps.Keys(tools)), ", "))
		default:
			continue
		}
		in := &invocation{
			Process: p, args: argv[i+1:], flags: pflag.NewFlagSet(name, pflag.ContinueOnError),
			aliases: map[string]string{}, refused: map[string]string{},
		}
		in.flags.SetOutput(p.Err)
		if err := run(ctx, in); err != nil && !errors.Is(err, pflag.ErrHelp) && !errors.Is(err, errDone) {
			fmt.Fprintf(p.Err, "%s: %s\n", name, output.CleanLines(err.Error()))
			return 1, true
		}
		return 0, true
	}
	return 0, false
}

// invocation is one run of a tool.
type invocation struct {
	Process
	args    []string
	flags   *pflag.FlagSet
	aliases map[string]string // the flag that each other spelling stands for
	refused map[string]string // the advice for each flag that is an error
}

// subcommand consumes the first argument, which must be one of names.
func (in *invocation) subcommand(names ...string) (string, error) {
	if len(in.args) == 0 || !slices.Contains(names, in.args[0]) {
		return "", fmt.Errorf("the supported commands are: %s", strings.Join(names, ", "))
	}
	name := in.args[0]
	in.args = in.args[1:]
	return name, nil
}

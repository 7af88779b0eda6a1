// Package kafkatool lets the binary stand in for Kafka's command-line tools in health checks, init
// steps and tutorials. Each front end takes the tool's common flags and reproduces its standard
// output and exit code. Any other flag or property is an error.
package kafkatool

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"sluice/cmd/sluice/internal/cli/connect"
)

// tools maps each name to its front end. image/tools lists the same names.
var tools = map[string]func(context.Context, *invocation) error{
	"kafka-topics":              topics,
	"kafka-console-producer":    consoleProducer,
	"kafka-console-consumer":    consoleConsumer,
	"kafka-consumer-groups":     consumerGroups,
	"kafka-configs":             configs,
	"kafka-acls":                aclsCommand,
	"kafka-broker-api-versions": brokerAPIVersions,
	"kafka-cluster":             cluster,
	"kafka-get-offsets":         getOffsets,
	"kafka-metadata-quorum":     metadataQuorum,
	"kafka-storage":             storage,
	"kafka-server-start":        serverStart,
	"cub":                       cub,
}

// errDone ends a tool successfully before it connects.
var errDone = errors.New("done")

// Process is the environment that a tool runs in.
type Process struct {
	In       io.Reader
	Out, Err io.Writer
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
		name := strings.TrimSuffix(arg, ".sh")
		tool, ok := tools[name]
		if !ok {
			continue
		}
		in := &invocation{Process: p, args: argv[i+1:], flags: pflag.NewFlagSet(name, pflag.ContinueOnError)}
		in.flags.SetOutput(p.Err)
		if err := tool(ctx, in); err != nil && !errors.Is(err, pflag.ErrHelp) && !errors.Is(err, errDone) {
			fmt.Fprintf(p.Err, "%s: %v\n", name, err)
			return 1, true
		}
		return 0, true
	}
	return 0, false
}

// invocation is one run of a tool.
type invocation struct {
	Process
	args  []string
	flags *pflag.FlagSet
}

// parse parses the flags, and requires one argument for each name in operands.
func (in *invocation) parse(operands ...string) error {
	version := in.flags.Bool("version", false, "print the Kafka release that this tool stands in for")
	if err := in.flags.Parse(canonicalArgs(in.flags, in.args)); err != nil {
		if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok && unknown.GetSpecifiedName() == "zookeeper" {
			return fmt.Errorf("%w (there is no ZooKeeper; use --bootstrap-server with a broker's address)", err)
		}
		return fmt.Errorf("%w (this is Sluice's version of the tool; --help lists the supported flags)", err)
	}
	if *version {
		in.printf("%s.0 (Sluice)\n", connect.ReleaseAt(math.MaxInt16))
		return errDone
	}
	if in.flags.NArg() != len(operands) {
		return fmt.Errorf("got the arguments %q; usage: %s [FLAGS] %s", in.flags.Args(), in.flags.Name(), strings.Join(operands, " "))
	}
	return nil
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

// alias defines other spellings of a flag.
func (in *invocation) alias(name string, aliases ...string) {
	for _, alias := range aliases {
		in.flags.Var(in.flags.Lookup(name).Value, alias, "same as --"+name)
	}
}

// oneOf returns the one flag among names that was given.
func (in *invocation) oneOf(names ...string) (string, error) {
	given := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !in.flags.Changed(name) })
	if len(given) != 1 {
		return "", fmt.Errorf("give exactly one of --%s", strings.Join(names, ", --"))
	}
	return given[0], nil
}

func (in *invocation) printf(format string, args ...any) { fmt.Fprintf(in.Out, format, args...) }

// parsePairs parses KEY=VALUE arguments.
func parsePairs(pairs []string) (map[string]string, error) {
	values := map[string]string{}
	for _, pair := range pairs {
		key, value, ok := strings.Cut(pair, "=")
		if !ok {
			return nil, fmt.Errorf("%q: want KEY=VALUE", pair)
		}
		values[strings.TrimSpace(key)] = value
	}
	return values, nil
}

// settings are properties that a tool consumes one by one, so that it can refuse the remainder.
type settings map[string]string

func (s settings) take(key, fallback string) string {
	value, ok := s[key]
	if !ok {
		return fallback
	}
	delete(s, key)
	return value
}

func (s settings) takeBool(key string, fallback bool) bool {
	return strings.EqualFold(strings.TrimSpace(s.take(key, fmt.Sprint(fallback))), "true")
}

func (s settings) rejectRest() error {
	if len(s) > 0 {
		return fmt.Errorf("unsupported properties: %s", strings.Join(slices.Sorted(maps.Keys(s)), ", "))
	}
	return nil
}

// takeChoice consumes a property that selects one of choices.
func takeChoice[T any](s settings, key, fallback string, choices map[string]T) (T, error) {
	value := s.take(key, fallback)
	choice, ok := choices[strings.ToLower(value)]
	if !ok {
		return choice, fmt.Errorf("%s=%s: want one of %s", key, value, strings.Join(slices.Sorted(maps.Keys(choices)), ", "))
	}
	return choice, nil
}

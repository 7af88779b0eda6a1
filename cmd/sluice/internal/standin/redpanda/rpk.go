package redpanda

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
	"unicode"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/cmd/sluice/internal/cli/output"
)

// The binary stands in for Redpanda's rpk in health checks and init steps. It reproduces the text that
// such steps search for. Every other command names its Sluice equivalent.

// Process is the environment that rpk runs in.
type Process struct {
	In       io.Reader
	Out, Err io.Writer
	Getenv   func(name string) string
	// Local returns the addresses of the broker that `redpanda start` has started here, if any.
	Local func() Addresses
	// Start runs `redpanda start` until the broker stops.
	Start func(ctx context.Context, args []string) error
}

// Addresses are where a broker listens. Each is HOST:PORT, or "" if it is unknown.
type Addresses struct{ Kafka, Admin, Registry string }

// commands maps each supported command to its implementation. The list is frozen: a new need gets a
// Sluice command, and a row in equivalents.
var commands = map[string]func(context.Context, *invocation) error{
	"redpanda start":   start,
	"start":            start,
	"cluster health":   clusterHealth,
	"cluster info":     clusterInfo,
	"cluster metadata": clusterInfo,
	"cluster status":   clusterInfo,
	"topic create":     topicCreate,
	"topic list":       topicList,
	"topic ls":         topicList,

	"topic describe":         topicDescribe,
	"topic alter-config":     topicAlterConfig,
	"topic produce":          topicProduce,
	"topic consume":          topicConsume,
	"topic delete":           topicDelete,
	"topic add-partitions":   topicAddPartitions,
	"topic trim-prefix":      topicTrimPrefix,
	"topic trim":             topicTrimPrefix,
	"group list":             groupList,
	"group ls":               groupList,
	"group describe":         groupDescribe,
	"group delete":           groupDelete,
	"group seek":             groupSeek,
	"cluster config set":     clusterConfigSet,
	"security user create":   userCreate,
	"acl user create":        userCreate,
	"security acl create":    aclCreate,
	"acl create":             aclCreate,
	"registry schema create": schemaCreate,
}

const supported = "the commands of health checks and init steps"

// RunRPK runs rpk if argv[0] (a link to the binary) or argv[1] (`sluice rpk`) is rpk or redpanda. It
// reports false otherwise.
func RunRPK(ctx context.Context, argv []string, p Process) (exitCode int, isRPK bool) {
	args, isRPK := arguments(argv)
	if !isRPK {
		return 0, false
	}
	words, rest := splitCommand(args)
	run, ok := commands[strings.Join(words, " ")]
	if !ok {
		if list := commandList(words); list != "" && wantsHelp(rest) {
			fmt.Fprint(p.Out, list)
			return 0, true
		}
		fmt.Fprintln(p.Err, "rpk:", advice(args))
		return 1, true
	}
	in := &invocation{Process: p, args: rest, flags: pflag.NewFlagSet("rpk "+strings.Join(words, " "), pflag.ContinueOnError)}
	in.flags.SetOutput(p.Err)
	if err := run(ctx, in); err != nil && !errors.Is(err, pflag.ErrHelp) {
		fmt.Fprintf(p.Err, "%s: %s\n", in.flags.Name(), output.CleanLines(err.Error()))
		return 1, true
	}
	return 0, true
}

// arguments returns rpk's arguments. The command may share an argument with what follows it, as in
// "redpanda start --smp 1".
func arguments(argv []string) (args []string, isRPK bool) {
	for i, arg := range argv[:min(2, len(argv))] {
		words := strings.Fields(arg)
		if i == 0 {
			words = []string{strings.TrimSuffix(filepath.Base(arg), ".exe")}
		}
		if len(words) == 0 || words[0] != "rpk" && words[0] != "redpanda" {
			continue
		}
		args = argv[i+1:]
		if len(words) == 1 && len(args) > 0 {
			words = append(words, strings.Fields(args[0])...)
			args = args[1:]
		}
		if words[0] == "rpk" {
			words = words[1:]
		}
		return slices.Concat(words, args), true
	}
	return nil, false
}

// splitCommand separates up to three words, which name a command, from the rest. Flags with a value
// may come before those words.
func splitCommand(args []string) (words, rest []string) {
	for i := 0; i < len(args); i++ {
		switch arg := args[i]; {
		case len(words) == 3, commands[strings.Join(words, " ")] != nil:
			return words, append(rest, args[i:]...)
		case !strings.HasPrefix(arg, "-"):
			words = append(words, arg)
		case strings.Contains(arg, "=") || arg == "-v" || arg == "--verbose" || i+1 == len(args):
			rest = append(rest, arg)
		default:
			rest = append(rest, arg, args[i+1])
			i++
		}
	}
	return words, rest
}

// invocation is one run of a command.
type invocation struct {
	Process
	args  []string
	flags *pflag.FlagSet
}

func start(ctx context.Context, in *invocation) error {
	if wantsHelp(in.args) {
		_, err := fmt.Fprintln(in.Out, "Runs one Sluice broker with Redpanda's flags and files. docs/start/redpanda.md lists them.")
		return err
	}
	return in.Start(ctx, in.args)
}

// printTable aligns columns as rpk does, because scripts search for patterns such as "Healthy: +true".
func (in *invocation) printTable(rows ...string) error {
	const minWidth, padding = 6, 2
	table := tabwriter.NewWriter(in.Out, minWidth, 0, padding, ' ', 0)
	for _, row := range rows {
		fmt.Fprintln(table, row)
	}
	return table.Flush()
}

// names returns the arguments, sorted and each once, because a broker refuses a request that repeats one.
func (in *invocation) names() []string {
	return slices.Compact(slices.Sorted(slices.Values(in.flags.Args())))
}

// withReason puts the broker's message, if there is one, in place of the description of err's code.
func withReason(err error, message string) error {
	if code, ok := errors.AsType[*kerr.Error](err); ok && message != "" {
		return fmt.Errorf("%s: %s", code.Message, cell(message))
	}
	return err
}

// printStatuses prints the result of a change to each named resource, and fails if any has an error.
func (in *invocation) printStatuses(kind string, results map[string]error) error {
	rows := []string{kind + "\tSTATUS"}
	var failure error
	for _, name := range slices.Sorted(maps.Keys(results)) {
		status := "OK"
		if err := results[name]; err != nil {
			status = err.Error()
			failure = fmt.Errorf("not every %s was changed", strings.ToLower(kind))
		}
		rows = append(rows, cell(name)+"\t"+status)
	}
	return cmp.Or(in.printTable(rows...), failure)
}

// cell quotes a client's text if it would break a table or control the terminal.
func cell(text string) string {
	if strings.ContainsFunc(text, func(r rune) bool { return !unicode.IsPrint(r) }) {
		return strconv.Quote(text)
	}
	return text
}

// A section is a table with a title.
type section struct {
	wanted bool
	title  string
	rows   []string
}

// printSections prints the titles only if several sections are wanted.
func (in *invocation) printSections(sections []section) error {
	sections = slices.DeleteFunc(sections, func(s section) bool { return !s.wanted })
	for _, s := range sections {
		if len(sections) > 1 {
			in.printHeading(s.title)
			s.rows = append(s.rows, "")
		}
		if err := in.printTable(s.rows...); err != nil {
			return err
		}
	}
	return nil
}

func (in *invocation) printHeading(title string) {
	fmt.Fprintf(in.Out, "%s\n%s\n", title, strings.Repeat("=", len(title)))
}

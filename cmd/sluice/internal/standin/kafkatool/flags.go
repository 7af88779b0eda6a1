package kafkatool

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/output"
)

const (
	versionHelp = "print the Kafka release that this tool stands in for"
	useBroker   = "use --bootstrap-server with a broker's address"
)

// parse parses the flags, and requires one argument for each name in operands.
func (in *invocation) parse(operands ...string) error {
	if in.flags.Lookup("version") == nil {
		in.flags.Bool("version", false, versionHelp)
	}
	in.flags.Usage = func() {
		fmt.Fprintf(in.Err, "Usage: %s [FLAGS] %s\n%s", in.flags.Name(), strings.Join(operands, " "), output.FlagUsages(in.flags, 0))
	}
	if err := in.flags.ParseAll(canonicalArgs(in.flags, in.args), in.set); err != nil {
		if unknown, ok := errors.AsType[*pflag.NotExistError](err); ok && unknown.GetSpecifiedName() == "zookeeper" {
			return fmt.Errorf("%w (there is no ZooKeeper; use --bootstrap-server with a broker's address)", err)
		}
		return fmt.Errorf("%w (this is Sluice's version of the tool; --help lists the supported flags)", err)
	}
	if in.flags.Changed("version") {
		in.printf("%s.0 (Sluice)\n", connect.ReleaseAt(math.MaxInt16))
		return errDone
	}
	if in.flags.NArg() != len(operands) {
		return fmt.Errorf("got the arguments %q; usage: %s [FLAGS] %s", in.flags.Args(), in.flags.Name(), strings.Join(operands, " "))
	}
	return nil
}

// set applies one flag. A second value for a flag that holds one is an error, also under an alias.
func (in *invocation) set(flag *pflag.Flag, value string) error {
	name := cmp.Or(in.aliases[flag.Name], flag.Name)
	if advice, ok := in.refused[name]; ok {
		return fmt.Errorf("--%s is not supported: %s", name, advice)
	}
	kind := flag.Value.Type()
	isInteger := strings.Contains(kind, "int")
	if (isInteger || kind == "string" || kind == "float64") && in.flags.Changed(name) && value != flag.Value.String() {
		return fmt.Errorf("--%s takes one value, but was given twice", name)
	}
	if on, err := strconv.ParseBool(value); kind == "bool" && err == nil && !on && !in.flags.Changed(name) {
		return nil // it must stay absent, because actions and filters test only for a flag's presence
	}
	if isInteger { // pflag would read 010 as octal
		n, err := strconv.ParseInt(value, 10, 64)
		if err != nil {
			return fmt.Errorf("--%s %s: want an integer", name, value)
		}
		value = fmt.Sprint(n)
	}
	return in.flags.Set(name, value)
}

// alias defines other spellings of a flag.
func (in *invocation) alias(name string, aliases ...string) {
	for _, alias := range aliases {
		in.flags.Var(in.flags.Lookup(name).Value, alias, "same as --"+name)
		in.aliases[alias] = name
	}
}

// refuse defines a flag of Kafka's tool that is an error here.
func (in *invocation) refuse(name, advice string) {
	in.flags.Bool(name, false, "not supported: "+strings.ReplaceAll(advice, "`", `"`)) // pflag reserves back quotes
	in.refused[name] = advice
}

// require fails unless all of the flags were given.
func (in *invocation) require(names ...string) error {
	for _, name := range names {
		if !in.flags.Changed(name) {
			return fmt.Errorf("--%s is required", name)
		}
	}
	return nil
}

// oneOf returns the one flag among names that was given.
func (in *invocation) oneOf(names ...string) (string, error) {
	given := slices.DeleteFunc(slices.Clone(names), func(name string) bool { return !in.flags.Changed(name) })
	if len(given) != 1 {
		return "", fmt.Errorf("give exactly one of --%s", strings.Join(names, ", --"))
	}
	return given[0], nil
}

// ifGiven returns the value of a flag, or nil if the flag is absent.
func ifGiven[T any](in *invocation, name string, value T) *T {
	if !in.flags.Changed(name) {
		return nil
	}
	return &value
}

// milliseconds converts without overflowing.
func milliseconds(ms int64) time.Duration {
	return time.Duration(min(ms, math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
}

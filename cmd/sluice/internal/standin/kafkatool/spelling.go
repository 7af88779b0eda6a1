package kafkatool

import (
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// canonicalArgs rewrites the spellings that Kafka's option parser accepts and pflag does not: a
// long flag with one dash, and an optional value in the next argument. Unknown flags are left for
// pflag to report.
func canonicalArgs(flags *pflag.FlagSet, args []string) []string {
	args = slices.Clone(args)
	for i := 0; i < len(args) && args[i] != "--"; i++ {
		spelling, value, hasValue := strings.Cut(args[i], "=")
		flag := findFlag(flags, spelling)
		if flag == nil {
			continue
		}
		args[i] = "--" + flag.Name
		switch {
		case hasValue:
			args[i] += "=" + value
		case flag.NoOptDefVal == "":
			i++ // the value may look like a flag
		case flag.Value.Type() == "string" && i+1 < len(args) && !strings.HasPrefix(args[i+1], "-"):
			args = slices.Replace(args, i, i+2, args[i]+"="+args[i+1])
		}
	}
	return args
}

// findFlag returns the flag that an argument names, or nil.
func findFlag(flags *pflag.FlagSet, spelling string) *pflag.Flag {
	name, isFlag := strings.CutPrefix(spelling, "-")
	switch {
	case !isFlag:
		return nil
	case len(name) == 1:
		return flags.ShorthandLookup(name)
	}
	return flags.Lookup(strings.TrimPrefix(name, "-"))
}

// spreadValues rewrites FLAG A B as FLAG A FLAG B, for the flags that take several values at once.
func spreadValues(args []string, flags ...string) (spread []string) {
	var open string // the flag whose values are being read
	for i, arg := range args {
		switch {
		case slices.Contains(flags, arg):
			open = arg
		case strings.HasPrefix(arg, "-"):
			open = ""
		case open != "" && args[i-1] != open:
			spread = append(spread, open)
		}
		spread = append(spread, arg)
	}
	return spread
}

package output

import (
	"github.com/spf13/pflag"
)

const omittedAnnotation = "sluice_omitted_from_help"

// OmitFromHelp keeps a flag in the shell's completions, which Hidden would not.
func OmitFromHelp(f *pflag.Flag) { f.Annotations = map[string][]string{omittedAnnotation: {}} }

// IsInHelp reports whether the help and the reference list a flag.
func IsInHelp(f *pflag.Flag) bool {
	return f.Name != "help" && !f.Hidden && f.Annotations[omittedAnnotation] == nil
}

// FlagUsages lists flags in a number of columns, or unwrapped for 0. pflag would append "[=true|false]"
// to every switch.
func FlagUsages(flags *pflag.FlagSet, columns int) string {
	listed := pflag.NewFlagSet("", pflag.ContinueOnError)
	listed.SortFlags = flags.SortFlags
	flags.VisitAll(func(f *pflag.Flag) {
		plain := *f
		if f.Value.Type() == "bool" {
			plain.Value = struct{ pflag.Value }{f.Value} // hides IsBoolFlag
		}
		listed.AddFlag(&plain)
	})
	return listed.FlagUsagesWrapped(columns)
}

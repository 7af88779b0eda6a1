package main

import (
	"regexp"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"sluice/internal/timespan"
	"sluice/internal/units"
)

// rewritten is a flag value whose text is translated into pflag's notation first.
type rewritten struct {
	pflag.Value
	rewrite func(string) (string, error)
}

func (r rewritten) Set(text string) error {
	text, err := r.rewrite(text)
	if err != nil {
		return err
	}
	return r.Value.Set(text)
}

// readValuesAlike gives the flags of cmd and its subcommands one notation for each kind of value.
// Commands declare ordinary flags; an integer whose placeholder is BYTES is a size.
func readValuesAlike(cmd *cobra.Command) {
	cmd.Flags().VisitAll(func(f *pflag.Flag) {
		if _, shared := f.Value.(rewritten); shared { // the root has the flags of serve
			return
		}
		placeholder, _ := pflag.UnquoteUsage(f)
		switch kind := strings.TrimPrefix(f.Value.Type(), "u"); {
		case kind == "duration":
			f.Value = rewritten{f.Value, rewriteDuration}
		case strings.HasPrefix(kind, "int") && placeholder == "BYTES":
			f.Value = rewritten{f.Value, rewriteSize}
		case strings.HasPrefix(kind, "int"):
			f.Value = rewritten{f.Value, rewriteIntegers}
		default:
			return
		}
		if f.DefValue == "0s" || f.DefValue == "[]" { // pflag would print these defaults for a type of ours
			f.DefValue = ""
		}
	})
	for _, sub := range cmd.Commands() {
		readValuesAlike(sub)
	}
}

func rewriteDuration(text string) (string, error) {
	d, err := timespan.Parse(text)
	return d.String(), err
}

func rewriteSize(text string) (string, error) {
	if _, err := strconv.ParseInt(text, 0, 64); err == nil { // such as -1, which the command judges
		return rewriteIntegers(text)
	}
	bytes, err := units.ParseSize(text)
	return strconv.FormatInt(bytes, 10), err
}

var leadingZeros = regexp.MustCompile(`\b0+([0-9])`)

// rewriteIntegers keeps pflag from reading 010 as octal.
func rewriteIntegers(text string) (string, error) {
	return leadingZeros.ReplaceAllString(text, "$1"), nil
}

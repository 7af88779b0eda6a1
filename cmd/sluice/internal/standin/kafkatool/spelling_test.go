package kafkatool

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"
)

func TestCanonicalArgs(t *testing.T) {
	flags := pflag.NewFlagSet("tool", pflag.ContinueOnError)
	flags.StringP("bootstrap-server", "b", "", "")
	flags.String("topic", "", "")
	flags.Bool("list", false, "")
	flags.String("codec", "", "")
	flags.Lookup("codec").NoOptDefVal = "gzip"
	for line, want := range map[string]string{
		"-list -topic a -topic=a=b": "--list --topic a --topic=a=b",
		"--topic -list -b -list":    "--topic -list --bootstrap-server -list",
		"--codec lz4 --list a":      "--codec=lz4 --list a",
		"--codec --list --codec":    "--codec --list --codec",
		"--lis -h - -- -list":       "--lis -h - -- -list",
		"-bhost list -é":            "-bhost list -é",
	} {
		if got := strings.Join(canonicalArgs(flags, strings.Fields(line)), " "); got != want {
			t.Errorf("%s: got %q, want %q", line, got, want)
		}
	}
}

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

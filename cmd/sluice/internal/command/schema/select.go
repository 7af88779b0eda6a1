package schema

import (
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"sluice/addon/records/pipeline"
	"sluice/addon/records/recordfilter"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
)

// Selector returns the steps of these flags and of a --filter, which may be empty. It warns of the first
// records on which a step fails.
func (f *DecodeFlags) Selector(cmd *cobra.Command, cluster *connect.Flags, filter string) (s *pipeline.Selector, err error) {
	s = &pipeline.Selector{Report: func(failure *pipeline.Failure) {
		text := "sluice: " + failure.Error()
		if failure.Encoded {
			text += "; it has a schema ID, so try --decode"
		} else if failure == s.Unfiltered.First && !errors.Is(failure, recordfilter.ErrTooExpensive) { // ? does not catch that
			text += "; to leave such records out, write (FILTER)?"
		}
		fmt.Fprintln(cmd.ErrOrStderr(), output.Clean(text)) //nolint:errcheck // a warning
	}}
	if filter != "" {
		s.Filter, err = recordfilter.Compile(filter)
		if err != nil {
			return nil, exit.Usagef("--filter: %w", err)
		}
	}
	decoder, err := f.Open(cluster, cmd.ErrOrStderr())
	if err != nil {
		return nil, err
	}
	if len(decoder.parts) > 0 {
		s.Decode = decoder.Decode
	}
	return s, nil
}

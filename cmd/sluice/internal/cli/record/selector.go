package record

import (
	"context"
	"fmt"
	"io"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/cmd/sluice/internal/cli/schema"
	"sluice/internal/client/schemas"
	"sluice/internal/recordfilter"
	"sluice/internal/recordjson"
)

// A selector applies --decode and --filter.
type selector struct {
	decoder *schema.Decoder
	filter  *recordfilter.Expression // nil without --filter

	warnings     io.Writer
	filterFailed bool // set by the first record on which the filter fails, which alone is reported
}

func newSelector(cmd *cobra.Command, f *connect.Flags, filter string, decoding *schema.DecodeFlags) (s *selector, err error) {
	s = &selector{warnings: cmd.ErrOrStderr()}
	if filter != "" {
		s.filter, err = recordfilter.Compile(filter)
		if err != nil {
			return nil, exit.Usagef("--filter: %w", err)
		}
	}
	s.decoder, err = decoding.Open(cmd, f)
	return s, err
}

// choose decodes a record, and reports whether the filter passes it.
func (s *selector) choose(ctx context.Context, r *kgo.Record) (decoded recordjson.Decoded, chosen bool, err error) {
	decoded, err = s.decoder.DecodeOrWarn(ctx, r)
	if err != nil || s.filter == nil {
		return decoded, err == nil, err
	}
	matches, failure := s.filter.Match(ctx, decoded.ForFilter())
	if failure != nil && !s.filterFailed {
		s.filterFailed = true
		text := fmt.Sprintf("skipping records on which the filter fails, such as offset %d of %s-%d: %v", r.Offset, r.Topic, r.Partition, failure)
		if schemas.NamesSchema(decoded.Record) {
			text += "; it has a schema ID, so try --decode"
		}
		warn(s.warnings, text)
	}
	return decoded, matches && failure == nil, nil
}

func warn(stderr io.Writer, text string) {
	fmt.Fprintln(stderr, "sluice:", output.Clean(text)) //nolint:errcheck // a warning
}

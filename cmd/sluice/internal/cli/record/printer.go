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
	"sluice/internal/recordfilter"
	"sluice/internal/recordjson"
)

// A printer turns the records of consume into output: it decodes, filters and formats each.
type printer struct {
	decoder *schema.Decoder
	filter  *recordfilter.Expression // nil without --filter
	format  func(to []byte, r recordjson.Decoded) ([]byte, error)

	warnings     io.Writer
	filterFailed bool // set by the first record on which the filter fails, which alone is reported
}

func newPrinter(cmd *cobra.Command, f *connect.Flags, o consumeFlags) (*printer, error) {
	p := &printer{warnings: cmd.ErrOrStderr()}
	switch {
	case o.format == output.JSON:
		p.format = recordjson.AppendDecoded
	case o.layout == "":
		p.format = func(to []byte, r recordjson.Decoded) ([]byte, error) {
			return append(append(to, r.Value...), '\n'), nil
		}
	default:
		formatter, err := kgo.NewRecordFormatter(o.layout)
		if err != nil {
			return nil, exit.Usagef("--format: %w", err)
		}
		p.format = func(to []byte, r recordjson.Decoded) ([]byte, error) {
			return formatter.AppendRecord(to, r.Record), nil
		}
	}
	var err error
	if o.filter != "" {
		p.filter, err = recordfilter.Compile(o.filter)
		if err != nil {
			return nil, exit.Usagef("--filter: %w", err)
		}
	}
	p.decoder, err = o.decoding.Open(cmd, f)
	return p, err
}

// append adds a record to the output, unless the filter drops it. After an error it has added nothing.
func (p *printer) append(ctx context.Context, to []byte, r *kgo.Record) (out []byte, printed bool, err error) {
	ctx = context.WithoutCancel(ctx) // a signal ends the command after the records of this poll
	decoded, err := p.decoder.DecodeOrWarn(ctx, r)
	if err != nil || p.filter != nil && !p.passes(ctx, decoded.ForFilter()) {
		return to, false, err
	}
	out, err = p.format(to, decoded)
	return out, err == nil, err
}

func (p *printer) passes(ctx context.Context, r *kgo.Record) bool {
	matches, err := p.filter.Match(ctx, r)
	if err != nil && !p.filterFailed {
		p.filterFailed = true
		warning := fmt.Sprintf("sluice: skipping records on which the filter fails, such as offset %d of %s-%d: %v", r.Offset, r.Topic, r.Partition, err)
		fmt.Fprintln(p.warnings, output.Clean(warning)) //nolint:errcheck // a warning
	}
	return matches && err == nil
}

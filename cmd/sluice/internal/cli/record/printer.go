package record

import (
	"context"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/client"
	"sluice/internal/recordjson"
)

// A printer turns the records of consume into output: it decodes, filters and formats each.
type printer struct {
	*selector
	format func(to []byte, r recordjson.Decoded) ([]byte, error)
}

func newPrinter(cmd *cobra.Command, f *connect.Flags, o consumeFlags, topics []string) (*printer, error) {
	p := &printer{}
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
	p.selector, err = newSelector(cmd, f, o.filter, &o.decoding, topics...)
	return p, err
}

// append adds a record to the output, unless the filter drops it. After an error it has added nothing.
func (p *printer) append(ctx context.Context, to []byte, r *kgo.Record) (out []byte, printed bool, err error) {
	ctx = context.WithoutCancel(ctx) // a signal ends the command after the records of this poll
	client.RepairTimestamp(r)
	decoded, chosen, err := p.choose(ctx, r)
	if !chosen {
		return to, false, err
	}
	out, err = p.format(to, decoded)
	return out, err == nil, err
}

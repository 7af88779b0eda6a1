package record

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/internal/client"
	"sluice/internal/recordcsv"
	"sluice/internal/recordfilter"
	"sluice/internal/recordjson"
)

// recordFormat is the value of consume's -o, which has one format more than that of other commands.
type recordFormat string

const formatText, formatJSON, formatCSV recordFormat = "text", "json", "csv"

func (f *recordFormat) add(cmd *cobra.Command) {
	*f = formatText
	cmd.Flags().VarP(f, "output", "o", "output format: text, json or csv")
	_ = cmd.RegisterFlagCompletionFunc("output", cobra.FixedCompletions([]string{"text", "json", "csv"}, cobra.ShellCompDirectiveNoFileComp)) // the flag exists
}

func (f *recordFormat) String() string { return string(*f) }
func (f *recordFormat) Type() string   { return "FORMAT" }

func (f *recordFormat) Set(value string) error {
	if !slices.Contains([]recordFormat{formatText, formatJSON, formatCSV}, recordFormat(value)) {
		return exit.Usagef("want text, json or csv")
	}
	*f = recordFormat(value)
	return nil
}

// A printer turns the records of consume into output: it decodes, filters and formats each.
type printer struct {
	*selector
	format func(to []byte, r recordjson.Decoded) ([]byte, error)
	header []byte // nil once it has been printed

	columnFailed bool // set by the first record on which a column fails, which alone is reported
}

func newPrinter(cmd *cobra.Command, f *connect.Flags, o consumeFlags) (p *printer, err error) {
	p = &printer{}
	switch {
	case o.format == formatJSON:
		p.format = recordjson.AppendDecoded
	case o.format == formatCSV:
		if err := p.useCSV(context.WithoutCancel(cmd.Context()), o.columns); err != nil {
			return nil, err
		}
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
	p.selector, err = newSelector(cmd, f, o.filter, &o.decoding)
	return p, err
}

func (p *printer) useCSV(ctx context.Context, texts []string) (err error) {
	columns, cells := make([]*recordfilter.Expression, len(texts)), make([]string, len(texts))
	for i, text := range texts {
		columns[i], err = recordfilter.Compile(text)
		if err != nil {
			return exit.Usagef("--column %s: %w", text, err)
		}
	}
	p.format = func(to []byte, r recordjson.Decoded) ([]byte, error) {
		var input *kgo.Record
		if len(columns) > 0 {
			input = r.ForFilter()
		}
		for i, column := range columns {
			cell, err := column.Text(ctx, input)
			cells[i] = cell
			if err != nil && !p.columnFailed {
				p.columnFailed = true
				warn(p.warnings, fmt.Sprintf("a cell is empty where its column fails, as at offset %d of %s-%d: %v", r.Offset, r.Topic, r.Partition, err))
			}
		}
		return recordcsv.Append(to, r, cells...)
	}
	p.header, err = recordcsv.AppendHeader(nil, texts...)
	return err
}

// append adds a record to the output, unless the filter drops it. After an error it has added nothing.
func (p *printer) append(ctx context.Context, to []byte, r *kgo.Record) (out []byte, printed bool, err error) {
	ctx = context.WithoutCancel(ctx) // a signal ends the command after the records of this poll
	client.RepairTimestamp(r)
	decoded, chosen, err := p.choose(ctx, r)
	if !chosen {
		return to, false, err
	}
	out, err = p.format(append(to, p.header...), decoded)
	if err != nil {
		return to, false, err
	}
	p.header = nil
	return out, true, nil
}

// finish ends the output of a command whose loop has returned err, and returns the command's error.
func (p *printer) finish(out io.Writer, err error) error {
	if err == nil && p.header != nil {
		if _, err = out.Write(p.header); err != nil {
			err = writeError(err)
		}
	}
	return errors.Join(err, p.decoder.Err())
}

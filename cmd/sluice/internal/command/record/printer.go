package record

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/records/pipeline"
	"sluice/addon/records/recordcsv"
	"sluice/addon/records/recordfilter"
	"sluice/addon/records/recordjson"
	"sluice/client"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/units"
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
	*pipeline.Selector
	warnings io.Writer
	format   func(to []byte, r recordjson.Decoded) ([]byte, error)
	header   []byte // nil once it has been printed

	// With these, records are held until finish.
	latest *pipeline.Latest // nil without --latest
	tail   *pipeline.Tail   // nil without --tail

	failedCells int // on which the expression of a --column has failed; only the first is reported
}

func newPrinter(cmd *cobra.Command, f *connect.Flags, o consumeFlags) (p *printer, err error) {
	p = &printer{warnings: cmd.ErrOrStderr()}
	if o.latest {
		p.latest = new(pipeline.Latest)
	}
	if o.tail > 0 {
		p.tail = &pipeline.Tail{Count: o.tail}
	}
	switch {
	case o.jsonValues:
		p.format = recordjson.AppendWithJSONValue
	case o.format == formatJSON:
		p.format = recordjson.AppendDecoded
	case o.format == formatCSV:
		if err := p.useCSV(context.WithoutCancel(cmd.Context()), recordcsv.Writer{Spreadsheet: o.spreadsheet}, o.columns); err != nil {
			return nil, err
		}
	case o.layout == "":
		p.format = func(to []byte, r recordjson.Decoded) ([]byte, error) {
			return append(append(to, r.Value...), '\n'), nil
		}
	default:
		format, err := output.RecordFormatter(cmd.OutOrStdout(), o.layout)
		if err != nil {
			return nil, exit.Usagef("--format: %w", err)
		}
		p.format = func(to []byte, r recordjson.Decoded) ([]byte, error) {
			return format(to, r.Record), nil
		}
	}
	p.Selector, err = o.decoding.Selector(cmd, f, o.filter)
	if err != nil {
		return nil, err
	}
	p.Search = recordfilter.NewSearch(o.contains, "")
	return p, nil
}

func (p *printer) useCSV(ctx context.Context, table recordcsv.Writer, texts []string) (err error) {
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
			if err != nil {
				p.failedCells++
			}
			if err != nil && p.failedCells == 1 {
				warn(p.warnings, fmt.Sprintf("a cell is empty where its column fails, as at offset %d of %s-%d: %v", r.Offset, r.Topic, r.Partition, err))
			}
		}
		return table.Append(to, r, cells...)
	}
	p.header, err = table.AppendHeader(nil, texts...)
	return err
}

// outcome is what has become of a record.
type outcome struct {
	printed bool
	failed  bool // a step has failed on it, so it must not be committed
}

// append adds a record to the output, unless it is dropped or held. After an error it has added nothing.
func (p *printer) append(ctx context.Context, to []byte, r *kgo.Record) ([]byte, outcome, error) {
	client.RepairTimestamp(r)
	if p.latest != nil {
		return to, outcome{}, p.latest.Add(r)
	}
	return p.appendChosen(ctx, to, r)
}

func (p *printer) appendChosen(ctx context.Context, to []byte, r *kgo.Record) (out []byte, result outcome, err error) {
	choice, err := p.Select(context.WithoutCancel(ctx), r) // a signal ends the command after the records of this poll
	result.failed = choice.Failure != nil
	if err != nil || !choice.Chosen {
		return to, result, err
	}
	if p.tail != nil {
		line, err := p.format(nil, choice.Decoded)
		if err == nil {
			err = p.tail.Add(r, line)
		}
		return to, result, err
	}
	failedBefore := p.failedCells
	out, err = p.format(append(to, p.header...), choice.Decoded)
	if err != nil {
		return to, result, err
	}
	p.header = nil
	return out, outcome{printed: true, failed: result.failed || p.failedCells > failedBefore}, nil
}

// finish ends the output of a command whose loop has returned err, and returns the command's error.
// After an error it prints no held record, because a later one might have replaced it.
func (p *printer) finish(ctx context.Context, out io.Writer, err error) error {
	if errors.Is(err, pipeline.ErrTooMuchHeld) {
		err = fmt.Errorf("%w: read fewer, as with --partition", err)
	}
	if err == nil {
		err = p.printHeld(ctx, bufio.NewWriter(out))
	}
	var cells error
	if p.failedCells > 0 {
		cells = fmt.Errorf("a column failed in %s", units.Count(p.failedCells, "cell"))
	}
	return errors.Join(err, p.Err(), cells)
}

// printHeld also prints the header of an output without records. out keeps its first error for Flush.
func (p *printer) printHeld(ctx context.Context, out *bufio.Writer) (err error) {
	var latest []*kgo.Record
	if p.latest != nil {
		latest = p.latest.Records()
	}
	var line []byte
	for _, r := range latest {
		line, _, err = p.appendChosen(ctx, line[:0], r)
		if err != nil {
			return err
		}
		_, _ = out.Write(line)
	}
	_, _ = out.Write(p.header)
	if p.tail != nil {
		for _, line := range p.tail.Outputs() {
			_, _ = out.Write(line)
		}
	}
	if err := out.Flush(); err != nil {
		return writeError(err)
	}
	return nil
}

package record

import (
	"fmt"
	"io"
	"time"

	"sluice/cmd/sluice/internal/cli/output"
)

// progress updates a status line once a second, if stderr is a terminal.
type progress struct {
	w     io.Writer // nil: silent
	began time.Time
	shown time.Time // when the line was last written
	width int       // of the longest line so far, which the next one must cover

	records, bytes int64
}

// newProgress starts counting. It shows nothing if the records themselves go to the terminal.
func newProgress(stderr io.Writer, prints io.Writer) *progress {
	p := &progress{began: time.Now()}
	if output.IsTerminal(stderr) && (prints == nil || !output.IsTerminal(prints)) {
		p.w = stderr
		p.shown = p.began
	}
	return p
}

// add counts records and bytes. It is not safe for concurrent use.
func (p *progress) add(records, bytes int) {
	p.records += int64(records)
	p.bytes += int64(bytes)
	p.show(p.line)
}

// show replaces the status line, if that is due.
func (p *progress) show(status func() string) {
	if p.w == nil || time.Since(p.shown) < time.Second {
		return
	}
	p.shown = time.Now()
	line := status()
	p.width = max(p.width, len(line))
	fmt.Fprintf(p.w, "\r%-*s", p.width, line) //nolint:errcheck // progress that cannot be shown is not missed
}

// clear erases the status line.
func (p *progress) clear() {
	if p.w != nil && p.width > 0 {
		fmt.Fprintf(p.w, "\r%*s\r", p.width, "") //nolint:errcheck // as above
	}
}

func (p *progress) elapsed() time.Duration { return time.Since(p.began) }

func (p *progress) line() string {
	seconds := max(p.elapsed().Seconds(), 0.001)
	return fmt.Sprintf("%d records, %s, %.0f records/s, %s/s", p.records, output.Bytes(float64(p.bytes)), float64(p.records)/seconds, output.Bytes(float64(p.bytes)/seconds))
}

func recordBytes(key, value []byte) int { return len(key) + len(value) }

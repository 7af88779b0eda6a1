package restore

// The stored states, and the choice of a time.

import (
	"fmt"
	"io"
	"strings"
	"time"

	"sluice/addon/bucket/backup"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/timespan"
)

// ParseAt reads the value of --at. It returns the zero time for "".
func ParseAt(text string) (time.Time, error) {
	if text == "" {
		return time.Time{}, nil
	}
	at, err := timespan.ParseTime(text, time.Now())
	if err != nil {
		return at, exit.Usagef("--at: %w", err)
	}
	return at, nil
}

// PrintStates prints the result of backup.ListStates, or the States of a report. Its times have
// milliseconds, so that --at with one of them selects that state.
func PrintStates(w io.Writer, format output.Format, states []backup.Summary) error {
	return format.Print(w, append([]backup.Summary{}, states...), func(w io.Writer) error {
		if len(states) == 0 {
			_, err := fmt.Fprintln(w, "The store has no state.")
			return err
		}
		table := output.NewTable("TAKEN", "CLUSTER", "TOPICS", "OFFSETS", "GROUPS", "KEY", "REMARKS")
		for _, s := range states {
			table.Row(s.Taken.Format("2006-01-02T15:04:05.000Z07:00"), s.ClusterID, s.Topics, s.Offsets, s.Groups, s.Key, remarks(s))
		}
		return table.Write(w)
	})
}

func remarks(s backup.Summary) string {
	var all []string
	for _, remark := range []struct {
		applies bool
		text    string
	}{
		{s.Damaged, "damaged"}, {s.Unfinished, "during a restore"}, {s.Misdated, "time estimated"}, {s.Lost, "keeps lost groups or schemas"},
	} {
		if remark.applies {
			all = append(all, remark.text)
		}
	}
	return strings.Join(all, ", ")
}

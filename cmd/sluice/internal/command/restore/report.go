package restore

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"sluice/addon/bucket/backup"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/units"
)

func write(w io.Writer, r *backup.Report, request backup.Request) error {
	losses := slices.DeleteFunc(slices.Clone(r.Losses), func(loss string) bool { return slices.Contains(r.Damage, loss) })
	if !request.Confirm && !request.TakeOver {
		if err := writeContents(w, r); err != nil {
			return err
		}
		losses = slices.Insert(losses, 0, "the records that had not been uploaded, and the changes since the state")
	}
	var deleted []string
	for _, d := range r.Deleted {
		deleted = append(deleted, fmt.Sprintf("%s, until about %s: sluice restore %s --state %s", units.Count(d.Offsets, "offset"), d.Until.Format(time.RFC3339), d.Name, d.State))
	}
	list(w, "Deleted topics that can be restored:", deleted)
	var records []string
	for _, d := range r.DeletedRecords {
		records = append(records, fmt.Sprintf("%s, until about %s: sluice restore %s", units.Count(d.Offsets, "offset"), d.Until.Format(time.RFC3339), d.Topic))
	}
	list(w, "Expired or purged records that can be restored:", records)
	list(w, "Notes:", r.Notes)
	list(w, "Lost:", losses)
	list(w, "Damage:", r.Damage)
	if !r.Refused {
		list(w, "Not restored:", r.Failures)
	}
	if len(r.Leftovers) > 0 {
		list(w, "Left in the store; "+backup.LeftoverAdvice+":", r.Leftovers)
	}
	if text := outcome(r, request); text != "" {
		fmt.Fprintf(w, "\n%s\n", text)
	}
	return nil
}

func outcome(r *backup.Report, request backup.Request) string {
	switch {
	case r.Refused:
		return ""
	case r.Verified && len(r.Damage) == 0:
		return "Every object that a restore would use has been read, and is intact."
	case r.Verified:
		return "Every object that a restore would use has been read."
	case request.DryRun:
		return "This was a dry run: nothing has changed."
	case r.Unconfirmed:
		return "The cluster writes to the store, but deletes nothing there. Check its topics, and then run `sluice restore --confirm`."
	case request.Confirm && len(r.Notes) == 0:
		return "The cluster applies retention and deletions to the store."
	}
	return ""
}

func writeContents(w io.Writer, r *backup.Report) error {
	if r.State != nil {
		fmt.Fprintf(w, "State of cluster %s at %s (%s)\n", output.Clean(r.ClusterID), r.State.Taken.Format(time.RFC3339), r.State.Key)
	}
	for _, other := range r.Others {
		fmt.Fprintf(w, "Another cluster's state of %s: --state %s\n", other.Taken.Format(time.RFC3339), other.Key)
	}
	table := output.NewTable("TOPIC", "PARTITIONS", "OFFSETS", "SIZE", "NEWEST RECORD", "END OFFSETS")
	for _, t := range r.Topics {
		newest := "-"
		if !t.Newest.IsZero() {
			newest = t.Newest.Format(time.RFC3339)
		}
		table.Row(t.Name, t.Partitions, t.Offsets, output.Bytes(float64(t.Bytes)), newest, ends(t.Ends))
	}
	fmt.Fprintln(w)
	if err := table.Write(w); err != nil {
		return err
	}
	fmt.Fprintf(w, "\nAlso %s, %s, %s, %s and %s.\n", units.Count(r.Groups, "group"), units.Count(r.Users, "user"),
		units.Count(r.ACLs, "ACL"), units.Count(r.Quotas, "quota"), units.Count(r.Schemas, "schema record"))
	return nil
}

// ends lists the first partitions' end offsets. The JSON output has all.
func ends(offsets []int64) string {
	const shown = 12
	text := strings.Trim(fmt.Sprint(offsets[:min(len(offsets), shown)]), "[]")
	if len(offsets) > shown {
		return text + " ..."
	}
	return text
}

func list(w io.Writer, heading string, lines []string) {
	if len(lines) > 0 {
		fmt.Fprintf(w, "\n%s\n", heading)
	}
	for _, line := range lines {
		fmt.Fprintln(w, "  -", output.Clean(line))
	}
}

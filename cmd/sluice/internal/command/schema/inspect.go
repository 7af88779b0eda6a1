package schema

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schemas"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/protocol/schemawire"
)

// listedVersion is a version without its text.
type listedVersion struct {
	Subject    string              `json:"subject"`
	Version    int                 `json:"version,omitempty"`
	ID         int32               `json:"id,omitempty"`
	GUID       string              `json:"guid,omitempty"`
	Type       schema.Type         `json:"type,omitempty"`
	References []schemas.Reference `json:"references,omitempty"`
}

func listed(v schemas.Version) listedVersion {
	return listedVersion{v.Subject, v.Version, v.ID, v.GUID, v.Type, v.References}
}

func newList() *cobra.Command {
	return operation[[]listedVersion]{run: list, text: writeVersions}.bind(&cobra.Command{
		Use:   "list [SUBJECT]",
		Short: "List the subjects with their latest versions, or all versions of one",
		Args:  exit.Args(cobra.MaximumNArgs(1)),
	})
}

func list(ctx context.Context, c *schemas.Client, args []string) ([]listedVersion, error) {
	var versions []schemas.Version
	var err error
	if len(args) == 0 {
		versions, err = c.LatestVersions(ctx)
	} else {
		versions, err = c.Versions(ctx, args[0])
	}
	rows := []listedVersion{}
	for _, v := range versions {
		rows = append(rows, listed(v))
	}
	return rows, err
}

func writeVersions(w io.Writer, rows []listedVersion) error {
	table := output.NewTable("SUBJECT", "VERSION", "ID", "TYPE", "REFERENCES")
	for _, row := range rows {
		var references []string
		for _, r := range row.References {
			references = append(references, fmt.Sprintf("%s@%d", r.Subject, r.Version))
		}
		if row.Version == 0 { // the user may not read the subject
			table.Row(row.Subject, "", "", "", "")
		} else {
			table.Row(row.Subject, row.Version, row.ID, row.Type, strings.Join(references, ","))
		}
	}
	return table.Write(w)
}

func newGet() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "get {SUBJECT | --id ID [SUBJECT]}",
		Short: "Print a schema",
		Long: `Print the text of a schema. -o json adds its subject, version, id, type and references.

Each context has its own IDs. With --id, a SUBJECT or a context such as :.prod: says which is meant.`,
		Example: `  sluice schema get orders-value > order.avsc
  sluice schema get orders-value --version 1
  sluice schema get --id 7`,
		Args: exit.Args(cobra.MaximumNArgs(1)),
	}
	var version versionFlag
	cmd.Flags().Var(&version, "version", "print this version of the subject instead of the latest")
	id := cmd.Flags().String("id", "", "print the schema with this `ID` or guid")
	text := func(w io.Writer, v schemas.Version) error {
		return writeSchema(w, v, output.IsTerminal(cmd.OutOrStdout()))
	}
	return operation[schemas.Version]{text: text, run: func(ctx context.Context, c *schemas.Client, args []string) (schemas.Version, error) {
		switch {
		case len(args) == 1 && *id == "":
			return c.Version(ctx, args[0], cmp.Or(int(version), schemas.Latest))
		case *id == "" || version != 0:
			return schemas.Version{}, exit.Usagef("give either a subject, with or without --version, or --id")
		}
		if guid, err := schemawire.ParseGUID(*id); err == nil {
			return c.ByRef(ctx, schemawire.Ref{GUID: guid, HasGUID: true}, "")
		}
		number, err := strconv.ParseInt(*id, 10, 32)
		if err != nil || number < 0 {
			return schemas.Version{}, exit.Usagef("--id %s: want a number or a guid", *id)
		}
		return c.ByRef(ctx, schemawire.Ref{ID: int32(number)}, cmd.Flags().Arg(0))
	}}.bind(cmd)
}

func writeSchema(w io.Writer, v schemas.Version, toTerminal bool) error {
	text := v.Text
	var indented bytes.Buffer
	if v.Type != schema.Protobuf && json.Indent(&indented, []byte(text), "", "  ") == nil {
		text = indented.String()
	}
	if toTerminal { // in a file, the replaced characters would change the schema's strings
		text = output.CleanLines(text)
	}
	_, err := fmt.Fprintln(w, strings.TrimSuffix(text, "\n"))
	return err
}

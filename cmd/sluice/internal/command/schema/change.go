package schema

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schemas"
	"sluice/client/access"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/units"
)

func newRegister() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "register SUBJECT FILE",
		Short: "Add a schema to a subject as its next version",
		Long: `Add a schema to a subject as its next version. If the subject already has the schema, the command
prints that version and changes nothing.

` + fileHelp,
		Example: `  sluice schema register orders-value order.avsc
  sluice schema register orders-value order.proto --reference money.proto=money@1`,
		Args: exit.Args(cobra.ExactArgs(2)),
	}
	var file fileFlags
	file.add(cmd)
	normalize := cmd.Flags().Bool("normalize", false, "store the normalized text, so that a reordering of a normalized version makes no new one")
	return operation[listedVersion]{
		run: func(ctx context.Context, c *schemas.Client, args []string) (listedVersion, error) {
			if err := access.CheckName(access.SubjectName, args[0]); err != nil {
				return listedVersion{}, exit.Usagef("%w", err)
			}
			definition, err := file.read(ctx, cmd, c, args[1])
			if err != nil {
				return listedVersion{}, err
			}
			registered, err := c.Register(ctx, args[0], definition, *normalize)
			if !schemas.IsInvalid(err) {
				return listed(registered), err
			}
			definition, found, importErr := file.withImports(ctx, c, args[0], args[1], definition, func(subject string, d schemas.Definition) (schemas.Version, error) {
				v, err := c.Register(ctx, subject, d, *normalize)
				if err == nil {
					_ = writeRegistered(cmd.ErrOrStderr(), listed(v)) // only a note
				}
				return v, err
			})
			if !found || importErr != nil {
				return listedVersion{}, cmp.Or(importErr, err)
			}
			registered, err = c.Register(ctx, args[0], definition, *normalize)
			return listed(registered), err
		},
		text: writeRegistered,
	}.bind(cmd)
}

func writeRegistered(w io.Writer, v listedVersion) error {
	_, err := fmt.Fprintf(w, "%s version %d has id %d\n", output.Clean(v.Subject), v.Version, v.ID)
	return err
}

// checked is the result of `sluice schema check`.
type checked struct {
	Subject string `json:"subject"`
	schemas.Verdict
}

func newCheck() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "check SUBJECT FILE",
		Short: "Check whether a subject would accept a schema",
		Long: `Check whether a schema meets the subject's compatibility level, without registering it. If it does
not, the command names each field that is the cause and exits 1. A subject without versions accepts
any valid schema.

` + fileHelp,
		Example: `  sluice schema check orders-value order.avsc
  sluice schema check orders-value order.avsc --version 1 -o json`,
		Args: exit.Args(cobra.ExactArgs(2)),
	}
	var file fileFlags
	var version versionFlag
	file.add(cmd)
	cmd.Flags().Var(&version, "version", "compare with this version, instead of those that the level requires")
	return operation[checked]{
		run: func(ctx context.Context, c *schemas.Client, args []string) (checked, error) {
			definition, err := file.read(ctx, cmd, c, args[1])
			if err != nil {
				return checked{}, err
			}
			against := cmp.Or(int(version), schemas.AllRequired)
			verdict, err := c.Check(ctx, args[0], against, definition)
			// A verdict that names no level is that on an invalid schema.
			if !schemas.IsInvalid(err) && (err != nil || verdict.Compatible || verdict.Level != "") {
				return checked{args[0], verdict}, err
			}
			definition, found, importErr := file.withImports(ctx, c, args[0], args[1], definition, func(subject string, d schemas.Definition) (schemas.Version, error) {
				v, err := c.LookUp(ctx, subject, d)
				if schemas.IsNotFound(err) {
					err = fmt.Errorf("subject %s lacks it, and a check registers nothing: run `sluice schema register` for it", subject)
				}
				return v, err
			})
			if importErr != nil { // scripts read the verdict, so it stays the result
				fmt.Fprintln(cmd.ErrOrStderr(), "note:", output.CleanLines(importErr.Error()))
			}
			if !found || importErr != nil {
				return checked{args[0], verdict}, err
			}
			verdict, err = c.Check(ctx, args[0], against, definition)
			return checked{args[0], verdict}, err
		},
		text: func(w io.Writer, result checked) error {
			text := "the schema is compatible with " + result.Subject
			if !result.Compatible {
				text = (&schemas.IncompatibleError{Subject: result.Subject, Verdict: result.Verdict}).Error()
			}
			if strings.Contains(text, schema.MissingImport) {
				text += "; " + missingImportAdvice
			}
			_, err := fmt.Fprintln(w, output.CleanLines(text))
			return err
		},
		failed: func(result checked) bool { return !result.Compatible },
	}.bind(cmd)
}

// deleted is the result of `sluice schema delete`.
type deleted struct {
	Subject   string `json:"subject"`
	Versions  []int  `json:"versions"`
	Permanent bool   `json:"permanent"`
}

func newDelete() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "delete SUBJECT",
		Short: "Delete a subject, or one of its versions",
		Long: `Delete a subject, or one of its versions. Consumers can still fetch the schemas by id, so existing
records stay readable. After --permanent they cannot, unless another subject has the same schema.`,
		Example: `  sluice schema delete orders-value --version 3
  sluice schema delete orders-value --permanent`,
		Args: exit.Args(cobra.ExactArgs(1)),
	}
	var version versionFlag
	cmd.Flags().Var(&version, "version", "delete only this version: a number, or latest")
	permanent := cmd.Flags().Bool("permanent", false, "also remove the schemas behind the ids")
	ifExists := cmd.Flags().Bool("if-exists", false, "succeed when the subject or version does not exist")
	var dryRun output.DryRun
	dryRun.AddFlag(cmd)
	return operation[deleted]{
		run: func(ctx context.Context, c *schemas.Client, args []string) (deleted, error) {
			numbers := make([]int, 1)
			var err error
			switch {
			case bool(dryRun):
				numbers, err = c.PreviewDelete(ctx, args[0], int(version), *permanent)
			case version == 0:
				numbers, err = c.DeleteSubject(ctx, args[0], *permanent)
			default:
				numbers[0], err = c.DeleteVersion(ctx, args[0], int(version), *permanent)
			}
			if *ifExists && schemas.IsNotFound(err) {
				return deleted{args[0], []int{}, *permanent}, nil
			}
			return deleted{args[0], numbers, *permanent}, err
		},
		text: func(w io.Writer, d deleted) error {
			what := units.Count(len(d.Versions), "version")
			if version != 0 && len(d.Versions) > 0 {
				what = fmt.Sprint("version ", d.Versions[0])
			}
			verb := dryRun.Verb("deleted", "delete")
			if d.Permanent {
				verb = dryRun.Verb("permanently deleted", "permanently delete")
			}
			_, err := fmt.Fprintf(w, "%s %s of %s\n", verb, what, output.Clean(d.Subject))
			return err
		},
	}.bind(cmd)
}

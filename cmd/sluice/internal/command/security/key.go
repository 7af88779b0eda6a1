package security

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"sluice/client/access"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
)

// NewAccessKeyCommand is `sluice access-key`.
func NewAccessKeyCommand() *cobra.Command {
	return exit.Parent(&cobra.Command{
		Use:   "access-key",
		Short: "Create, list and delete the credentials of SQS clients",
		Long: `Create, list and delete the credentials of SQS clients. A key acts as its user, and lasts until you
delete it or that user. It is a delegation token, so every node needs the same delegation.token.secret.key.`,
		Example: `  sluice access-key create shop > shop.env
  sluice access-key list
  sluice access-key delete 8yRrTnUuQ0K1vXbM2fGh3w`,
	}, newCreateKeyCommand(), newListKeysCommand(), newDeleteKeyCommand())
}

// withCluster adds the connection flags to cmd, and sets its action.
func withCluster(cmd *cobra.Command, run func(ctx context.Context, c *connect.Client, format output.Format, args []string) error) *cobra.Command {
	var f connect.Options
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		c, ctx, done, err := connect.ForCommand(cmd, &f.Flags)
		if err != nil {
			return err
		}
		defer done()
		return run(ctx, c, f.Format, args)
	}
	return f.AddTo(cmd)
}

// createdKey is the JSON output of `sluice access-key create`.
type createdKey struct {
	access.Key
	Secret string `json:"secretAccessKey"`
}

func newCreateKeyCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "create USER",
		Short: "Create a key, and print it as the variables of an AWS SDK",
		Long:  "Create a key, and print it as the variables of an AWS SDK. USER needs ACLs, but no password. The command needs ALTER on the cluster.",
		Args:  exit.Args(cobra.ExactArgs(1)),
	}
	cmd.PreRunE = func(_ *cobra.Command, args []string) error { return usage(access.CheckName(access.UserName, args[0])) }
	return withCluster(cmd, func(ctx context.Context, c *connect.Client, format output.Format, args []string) error {
		k, err := access.CreateKey(ctx, c, args[0])
		if err != nil {
			return connect.Failure(c, err)
		}
		return format.Print(cmd.OutOrStdout(), createdKey{k, k.Secret()}, func(w io.Writer) error {
			_, err := fmt.Fprintf(w, "AWS_ACCESS_KEY_ID=%s\nAWS_SECRET_ACCESS_KEY=%s\n", output.Clean(k.ID), k.Secret())
			return err
		})
	})
}

func newListKeysCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "list", Short: "List the keys and other delegation tokens, without their secrets", Args: exit.Args(cobra.NoArgs)}
	return withCluster(cmd, func(ctx context.Context, c *connect.Client, format output.Format, _ []string) error {
		keys, err := access.ListKeys(ctx, c)
		if err != nil {
			return connect.Failure(c, err)
		}
		table := output.NewTable("ID", "USER", "CREATED", "EXPIRES")
		for _, k := range keys {
			expires := "never"
			if !k.Expires.IsZero() {
				expires = k.Expires.Format(time.RFC3339)
			}
			table.Row(k.ID, k.User, k.Created.Format(time.RFC3339), expires)
		}
		return format.Print(cmd.OutOrStdout(), keys, table.Write)
	})
}

func newDeleteKeyCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "delete ID", Short: "Revoke a key", Args: exit.Args(cobra.ExactArgs(1))}
	ifExists := cmd.Flags().Bool("if-exists", false, "succeed when the key does not exist")
	var dryRun output.DryRun
	dryRun.AddFlag(cmd)
	return withCluster(cmd, func(ctx context.Context, c *connect.Client, format output.Format, args []string) error {
		keys, err := access.ListKeys(ctx, c)
		if err != nil {
			return connect.Failure(c, err)
		}
		i := slices.IndexFunc(keys, func(k access.Key) bool { return k.ID == args[0] })
		result := deletedKey{ID: args[0], Changed: i >= 0 && !bool(dryRun)}
		switch {
		case i < 0 && *ifExists:
			return format.Print(cmd.OutOrStdout(), result, output.Line("the access key "+output.Clean(args[0])+" does not exist"))
		case i < 0:
			return exit.With(exit.NotFound, fmt.Errorf("the access key %s does not exist, or you may not see it; `sluice access-key list` shows the others", output.Clean(args[0])))
		case result.Changed:
			if err := access.DeleteKey(ctx, c, keys[i]); err != nil {
				return connect.Failure(c, err)
			}
		}
		return format.Print(cmd.OutOrStdout(), result, output.Line(dryRun.Verb("deleted", "delete")+" an access key of user "+output.Clean(keys[i].User)))
	})
}

// deletedKey is the JSON output of `sluice access-key delete`.
type deletedKey struct {
	ID      string `json:"accessKeyId"`
	Changed bool   `json:"changed"`
}

// Package user implements `sluice user`.
// It works with any Kafka cluster. A command opens its own client and shares no state.
package user

import (
	"cmp"
	"context"
	"fmt"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
)

// NewCommand is `sluice user`.
func NewCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use:   "user",
		Short: "Create, list and delete SCRAM users, and change their passwords",
		Long: `Create, list and delete SCRAM users, and change their passwords. Changes apply to the next login.

Users from JAAS (PLAIN), "sluice serve --user", OAuth and certificates are not stored in the cluster,
and do not appear here.`,
		Example: `  sluice user create alice > alice.password
  sluice user set-password alice --password-file new.password
  sluice user list`,
		Args: exit.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error { return cmd.Help() },
	}
	cmd.AddCommand(newCreateCommand(), newListCommand(), newSetPasswordCommand(), newDeleteCommand())
	return cmd
}

// userCredential is a row of `sluice user list`.
type userCredential struct {
	User       string `json:"user"`
	Mechanism  string `json:"mechanism"`
	Iterations int32  `json:"iterations"`
}

func newListCommand() *cobra.Command {
	var f connect.Flags
	var format output.Format
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the users and their mechanisms",
		Args:  exit.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return withUsers(cmd, &f, func(_ context.Context, _ *connect.Client, users kadm.DescribedUserSCRAMs) error {
				rows, table := []userCredential{}, output.NewTable("USER", "MECHANISM", "ITERATIONS")
				for _, user := range users.Sorted() {
					for _, info := range user.CredInfos {
						rows = append(rows, userCredential{user.User, info.Mechanism.String(), info.Iterations})
						table.Row(user.User, info.Mechanism.String(), strconv.Itoa(int(info.Iterations)))
					}
				}
				return format.Print(cmd.OutOrStdout(), rows, table.Write)
			})
		},
	}
	format.AddFlag(cmd)
	f.Add(cmd)
	return cmd
}

func newDeleteCommand() *cobra.Command {
	var f connect.Flags
	cmd := &cobra.Command{
		Use:   "delete NAME",
		Short: "Delete a user's credentials",
		Long:  "Delete a user's credentials. Its ACLs, delegation tokens and open connections remain.",
		Args:  exit.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			return withUsers(cmd, &f, func(ctx context.Context, c *connect.Client, users kadm.DescribedUserSCRAMs) error {
				name := args[0]
				if len(users[name].CredInfos) == 0 {
					return userMissing(name)
				}
				for _, info := range users[name].CredInfos { // a request may name a user only once
					altered, err := c.Admin.AlterUserSCRAMs(ctx, []kadm.DeleteSCRAM{{User: name, Mechanism: info.Mechanism}}, nil)
					if err := c.Refused(fmt.Sprintf("delete the %s credential", info.Mechanism), cmp.Or(err, altered[name].Err), altered[name].ErrMessage); err != nil {
						return err
					}
				}
				_, err := fmt.Fprintf(cmd.OutOrStdout(), "deleted user %s\n", name)
				return err
			})
		},
	}
	f.Add(cmd)
	return cmd
}

// withUsers connects and calls run with the cluster's current users.
func withUsers(cmd *cobra.Command, f *connect.Flags, run func(context.Context, *connect.Client, kadm.DescribedUserSCRAMs) error) error {
	c, ctx, done, err := connect.ForCommand(cmd, f)
	if err != nil {
		return err
	}
	defer done()
	users, err := c.Admin.DescribeUserSCRAMs(ctx)
	if err != nil {
		return c.Refused("list the users", err, "")
	}
	return run(ctx, c, users)
}

func userMissing(name string) error {
	return exit.With(exit.NotFound, fmt.Errorf("the user %s does not exist; `sluice user list` shows those that do", name))
}

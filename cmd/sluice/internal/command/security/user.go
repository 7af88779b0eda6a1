package security

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"

	"github.com/spf13/cobra"

	"sluice/client/access"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
)

// NewUserCommand is `sluice user`.
func NewUserCommand() *cobra.Command {
	return exit.Parent(&cobra.Command{
		Use:   "user",
		Short: "Create, list and delete SCRAM users, and change their passwords",
		Long: `Create, list and delete SCRAM users, and change their passwords. A password applies to the next login.

Users from JAAS (PLAIN), "sluice serve --user", OAuth and certificates are not stored in the cluster,
and appear here only while they have an access key or a delegation token.`,
		Example: `  sluice user create alice > alice.password
  sluice user set-password alice --password-file new.password
  sluice user list`,
	}, newCreateUserCommand(), newListUsersCommand(), newSetPasswordCommand(), newDeleteUserCommand())
}

// userCredential is a row of `sluice user list`.
type userCredential struct {
	User       string `json:"user"`
	Mechanism  string `json:"mechanism"`
	Iterations int32  `json:"iterations"`
}

// keyMechanism is listed for a user that has only access keys or delegation tokens.
const keyMechanism = "access-key"

func newListUsersCommand() *cobra.Command {
	var f connect.Options
	cmd := &cobra.Command{
		Use:   "list",
		Short: "List the users and their mechanisms",
		Args:  exit.Args(cobra.NoArgs),
		RunE: func(cmd *cobra.Command, _ []string) error {
			return withUsers(cmd, &f.Flags, func(ctx context.Context, c *connect.Client, all []access.Credential) error {
				keys, err := access.VisibleKeys(ctx, c.Client)
				if err != nil {
					return connect.Failure(c, err)
				}
				rows, table := []userCredential{}, output.NewTable("USER", "MECHANISM", "ITERATIONS")
				for _, c := range all {
					rows = append(rows, userCredential{c.User, c.Mechanism.String(), c.Iterations})
					table.Row(c.User, c.Mechanism.String(), strconv.Itoa(int(c.Iterations)))
				}
				listed := map[string]bool{}
				for _, row := range rows {
					listed[row.User] = true
				}
				for _, k := range keys {
					if !listed[k.User] {
						listed[k.User] = true
						rows = append(rows, userCredential{User: k.User, Mechanism: keyMechanism})
						table.Row(k.User, keyMechanism, "-")
					}
				}
				return f.Print(cmd.OutOrStdout(), rows, table.Write)
			})
		},
	}
	return f.AddTo(cmd)
}

// changedUser is the JSON output of a command that changes a user.
type changedUser struct {
	User     string `json:"user"`
	Changed  bool   `json:"changed"`
	Password string `json:"password,omitempty"` // only one that the command generated
}

func newDeleteUserCommand() *cobra.Command {
	var f connect.Options
	var ifExists bool
	var dryRun output.DryRun
	cmd := &cobra.Command{
		Use:   "delete NAME",
		Short: "Delete a user's credentials",
		Long: `Delete a user's credentials, access keys and delegation tokens. Its connections close at their next request,
and its ACLs remain. The command refuses to delete the user as which the brokers log in to each other.`,
		Args: exit.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			return withUsers(cmd, &f.Flags, func(ctx context.Context, c *connect.Client, all []access.Credential) error {
				name := args[0]
				credentials := credentialsOf(name, all)
				if len(credentials) > 0 {
					if err := access.CheckDeletion(ctx, c.Client, name); err != nil {
						return err
					}
				}
				var keys []access.Key
				if len(credentials) == 0 { // otherwise the controller deletes them with the last credential
					visible, err := access.VisibleKeys(ctx, c.Client)
					if err != nil {
						return connect.Failure(c, err)
					}
					keys = slices.DeleteFunc(visible, func(k access.Key) bool { return k.User != name })
				}
				outcome := dryRun.Verb("deleted", "delete") + " user " + name
				switch exists := len(credentials)+len(keys) > 0; {
				case !exists && !ifExists:
					return userMissing(name)
				case !exists:
					outcome = "the user " + name + " does not exist"
				case bool(dryRun):
					credentials, keys = nil, nil
				}
				err := access.DeleteCredentials(ctx, c.Client, credentials)
				for _, k := range keys {
					err = errors.Join(err, access.DeleteKey(ctx, c.Client, k))
				}
				if err != nil {
					return connect.Failure(c, err)
				}
				return f.Print(cmd.OutOrStdout(), changedUser{User: name, Changed: len(credentials)+len(keys) > 0}, output.Line(outcome))
			})
		},
	}
	cmd.Flags().BoolVar(&ifExists, "if-exists", false, "succeed when the user does not exist")
	dryRun.AddFlag(cmd)
	return f.AddTo(cmd)
}

// withUsers connects and calls run with the cluster's current users.
func withUsers(cmd *cobra.Command, f *connect.Flags, run func(context.Context, *connect.Client, []access.Credential) error) error {
	c, ctx, done, err := connect.ForCommand(cmd, f)
	if err != nil {
		return err
	}
	defer done()
	all, err := access.ListCredentials(ctx, c.Client)
	if err != nil {
		return connect.Failure(c, err)
	}
	return run(ctx, c, all)
}

func credentialsOf(name string, all []access.Credential) []access.Credential {
	return slices.DeleteFunc(slices.Clone(all), func(c access.Credential) bool { return c.User != name })
}

func userMissing(name string) error {
	return exit.With(exit.NotFound, fmt.Errorf("the user %s does not exist; `sluice user list` shows those that do", output.Clean(name)))
}

package security

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"sluice/client/access"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/auth/scram"
)

const passwordHelp = " Without --password-file, a random password is printed on standard output."

func newCreateUserCommand() *cobra.Command {
	var mechanisms []string
	cmd := &cobra.Command{Use: "create NAME", Short: "Create a user", Long: "Create a user." + passwordHelp}
	cmd.Flags().StringSliceVar(&mechanisms, "mechanism", []string{"SCRAM-SHA-256", "SCRAM-SHA-512"}, "the `MECHANISMS` that the user can log in by")
	ifNotExists := cmd.Flags().Bool("if-not-exists", false, "succeed without changes if the user already exists")
	return settingPassword(cmd, "created user %s\n", func(name string, existing []access.Credential) (wanted []access.Credential, err error) {
		if len(existing) > 0 && *ifNotExists {
			return nil, nil
		}
		if len(existing) > 0 {
			return nil, fmt.Errorf("the user %s exists; `sluice user set-password` changes its password", name)
		}
		if err := access.CheckName(access.UserName, name); err != nil {
			return nil, usage(err)
		}
		errMechanism := exit.Usagef("--mechanism: want SCRAM-SHA-256 or SCRAM-SHA-512")
		if len(mechanisms) == 0 {
			return nil, errMechanism
		}
		for _, text := range mechanisms {
			mechanism, known := access.Mechanism(strings.ToUpper(text))
			if !known {
				return nil, errMechanism
			}
			wanted = append(wanted, access.Credential{User: name, Mechanism: mechanism, Iterations: scram.MinIterations})
		}
		return wanted, nil
	})
}

func newSetPasswordCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "set-password NAME", Short: "Change a user's password", Long: "Change a user's password, for all of its mechanisms." + passwordHelp}
	return settingPassword(cmd, "changed the password of %s\n", func(name string, existing []access.Credential) ([]access.Credential, error) {
		if len(existing) == 0 {
			return nil, userMissing(name)
		}
		return existing, nil
	})
}

// settingPassword completes a command that stores a password in the credentials that choose selects.
// It selects none if the user is to stay as it is.
func settingPassword(cmd *cobra.Command, success string, choose func(name string, existing []access.Credential) ([]access.Credential, error)) *cobra.Command {
	var f connect.Options
	var p newPassword
	cmd.Flags().StringVar(&p.file, "password-file", "", "the new password is the first line of `FILE`; - is standard input")
	cmd.Flags().Int32Var(&p.iterations, "iterations", 0, "hash the password `N` times, 4096 to 16384 (default 4096, or as before)")
	f.AddTo(cmd)
	cmd.Args = exit.Args(cobra.ExactArgs(1))
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if args[0] == "" {
			return exit.Usagef("the user name is empty")
		}
		if err := p.read(cmd); err != nil {
			return err
		}
		return withUsers(cmd, &f.Flags, func(ctx context.Context, c *connect.Client, all []access.Credential) error {
			name := args[0]
			existing := credentialsOf(name, all)
			credentials, err := choose(name, existing)
			if err != nil {
				return err
			}
			if len(credentials) == 0 {
				fmt.Fprintf(cmd.ErrOrStderr(), "the user %s already exists\n", output.Clean(name))
				return f.Print(cmd.OutOrStdout(), changedUser{User: name}, func(io.Writer) error { return nil })
			}
			if len(existing) > 0 {
				output.Warn(cmd.ErrOrStderr(), access.NodeLoginWarning(ctx, c.Client, name))
			}
			// A generated password is printed first, so that a partial change cannot lock the user out.
			result := changedUser{User: name, Changed: true}
			if p.file == "" {
				result.Password = p.password
				if err := f.Print(cmd.OutOrStdout(), result, output.Line(p.password)); err != nil {
					return err
				}
			}
			for i := range credentials {
				credentials[i].Iterations = cmp.Or(p.iterations, credentials[i].Iterations)
			}
			if err := access.SetPassword(ctx, c.Client, credentials, p.password); err != nil {
				return connect.Failure(c, err)
			}
			fmt.Fprintf(cmd.ErrOrStderr(), success, output.Clean(name))
			if p.file == "" {
				return nil
			}
			return f.Print(cmd.OutOrStdout(), result, func(io.Writer) error { return nil })
		})
	}
	return cmd
}

type newPassword struct {
	file, password string
	iterations     int32 // 0 keeps those of each credential
}

func (p *newPassword) read(cmd *cobra.Command) (err error) {
	switch {
	case cmd.Flag("iterations").Changed && (p.iterations < scram.MinIterations || p.iterations > scram.MaxIterations):
		err = exit.Usagef("--iterations %d: want %d to %d", p.iterations, scram.MinIterations, scram.MaxIterations)
	case !cmd.Flag("password-file").Changed:
		p.password = rand.Text()
	case p.file == "-":
		p.password, err = connect.ReadPassword(cmd.InOrStdin(), "standard input")
	default:
		p.password, err = connect.ReadPasswordFile(p.file)
	}
	return err
}

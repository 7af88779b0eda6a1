package user

import (
	"cmp"
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/internal/scram"
)

const passwordHelp = " Without --password-file, a random password is printed on standard output."

func newCreateCommand() *cobra.Command {
	var mechanisms []string
	cmd := &cobra.Command{Use: "create NAME", Short: "Create a user", Long: "Create a user." + passwordHelp}
	cmd.Flags().StringSliceVar(&mechanisms, "mechanism", []string{"SCRAM-SHA-256", "SCRAM-SHA-512"}, "the `MECHANISMS` that the user can log in by")
	return settingPassword(cmd, "created user %s\n", func(name string, existing []kadm.CredInfo) (wanted []kadm.CredInfo, err error) {
		if len(existing) > 0 {
			return nil, fmt.Errorf("the user %s exists; `sluice user set-password` changes its password", name)
		}
		for _, mechanism := range mechanisms {
			wanted = append(wanted, kadm.CredInfo{Mechanism: kadm.ScramMechanism(scram.Named(strings.ToUpper(mechanism))), Iterations: scram.MinIterations})
		}
		if len(wanted) == 0 || slices.ContainsFunc(wanted, func(c kadm.CredInfo) bool { return !scram.Mechanism(c.Mechanism).Valid() }) {
			return nil, exit.Usagef("--mechanism: want SCRAM-SHA-256 or SCRAM-SHA-512")
		}
		return wanted, nil
	})
}

func newSetPasswordCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "set-password NAME", Short: "Change a user's password", Long: "Change a user's password, for all of its mechanisms." + passwordHelp}
	return settingPassword(cmd, "changed the password of %s\n", func(name string, existing []kadm.CredInfo) ([]kadm.CredInfo, error) {
		if len(existing) == 0 {
			return nil, userMissing(name)
		}
		return existing, nil
	})
}

// settingPassword completes a command that stores a password in the credentials that choose selects.
func settingPassword(cmd *cobra.Command, success string, choose func(name string, existing []kadm.CredInfo) ([]kadm.CredInfo, error)) *cobra.Command {
	var f connect.Flags
	var p newPassword
	cmd.Flags().StringVar(&p.file, "password-file", "", "the new password is the first line of `FILE`; - is standard input")
	cmd.Flags().Int32Var(&p.iterations, "iterations", 0, "hash the password `N` times, 4096 to 16384 (default 4096, or as before)")
	f.Add(cmd)
	cmd.Args = exit.Args(cobra.ExactArgs(1))
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if args[0] == "" {
			return exit.Usagef("the user name is empty")
		}
		if err := p.read(cmd); err != nil {
			return err
		}
		return withUsers(cmd, &f, func(ctx context.Context, c *connect.Client, users kadm.DescribedUserSCRAMs) error {
			name := args[0]
			credentials, err := choose(name, users[name].CredInfos)
			if err != nil {
				return err
			}
			if p.file == "" { // first, so that a partial change cannot lock the user out
				if _, err := fmt.Fprintln(cmd.OutOrStdout(), p.password); err != nil {
					return err
				}
			}
			if err := p.store(ctx, c, name, credentials); err != nil {
				return err
			}
			_, err = fmt.Fprintf(cmd.ErrOrStderr(), success, name)
			return err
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

func (p *newPassword) store(ctx context.Context, c *connect.Client, name string, credentials []kadm.CredInfo) error {
	for _, info := range credentials { // a request may name a user only once
		upsert := kadm.UpsertSCRAM{User: name, Mechanism: info.Mechanism, Iterations: cmp.Or(p.iterations, info.Iterations), Password: p.password}
		altered, err := c.Admin.AlterUserSCRAMs(ctx, nil, []kadm.UpsertSCRAM{upsert})
		if err := c.Refused(fmt.Sprintf("store the %s credential", info.Mechanism), cmp.Or(err, altered[name].Err), altered[name].ErrMessage); err != nil {
			return err
		}
	}
	return nil
}

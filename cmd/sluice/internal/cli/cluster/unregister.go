package cluster

import (
	"context"
	"fmt"
	"net"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/internal/client"
)

func newUnregisterCommand() *cobra.Command {
	var f connect.Flags
	var controller bool
	cmd := &cobra.Command{
		Use:   "unregister ID",
		Short: "Unregister a decommissioned broker or controller",
		Long: `Unregister a decommissioned broker. While registered, it blocks feature upgrades that it does not
support. Its replicas stay assigned to it, so move them first with "sluice cluster drain". A
running broker cannot be unregistered; a restarted one registers again.

With --controller, unregister a controller. Run "sluice cluster quorum remove" first.`,
		Example: `  sluice cluster unregister 4`,
		Args:    exit.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := strconv.ParseInt(args[0], 10, 32)
			if err != nil || id < 0 {
				return exit.Usagef("%s: want the id of a node", args[0])
			}
			c, ctx, done, err := connect.ForCommand(cmd, &f)
			if err != nil {
				return err
			}
			defer done()
			var code int16
			var message *string
			kind := "broker"
			if controller {
				kind = "controller"
				if err := refuseVoter(ctx, c, int32(id)); err != nil {
					return err
				}
				req := &kmsg.UnregisterControllerRequest{ControllerID: int32(id)}
				var resp *kmsg.UnregisterControllerResponse
				resp, err = req.RequestWith(ctx, c.Client)
				if err == nil {
					code, message = resp.ErrorCode, resp.ErrorMessage
				}
			} else {
				if err := refuseServing(ctx, c, int32(id)); err != nil {
					return err
				}
				req := &kmsg.UnregisterBrokerRequest{BrokerID: int32(id)}
				var resp *kmsg.UnregisterBrokerResponse
				resp, err = req.RequestWith(ctx, c.Client)
				if err == nil {
					code, message = resp.ErrorCode, resp.ErrorMessage
				}
			}
			if err != nil {
				return c.Explain(err)
			}
			if err := c.Refused(fmt.Sprintf("unregister %s %d", kind, id), kerr.ErrorForCode(code), client.Text(message)); err != nil {
				return err
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "%s %d is no longer registered\n", kind, id)
			return err
		},
	}
	cmd.Flags().BoolVar(&controller, "controller", false, "unregister a controller instead of a broker")
	f.Add(cmd)
	return cmd
}

// refuseVoter fails if the controller is a voter. Feature upgrades and clients that look for the
// active controller need its registration.
func refuseVoter(ctx context.Context, c *connect.Client, id int32) error {
	q, err := connect.VotersThrough(c).Describe(ctx)
	if err != nil {
		return err
	}
	for _, v := range q.CurrentVoters {
		if v.ReplicaID == id {
			return fmt.Errorf("controller %d is a voter: run `sluice cluster quorum remove %d` first", id, id)
		}
	}
	return nil
}

// refuseServing fails if the broker is still serving. Once unregistered it would lead nothing until
// restarted, and a single-node cluster would become unavailable.
func refuseServing(ctx context.Context, c *connect.Client, id int32) error {
	serving, err := c.Admin.ListBrokers(ctx)
	if err != nil {
		return c.Explain(err)
	}
	for _, b := range serving {
		if b.NodeID == id {
			return fmt.Errorf("broker %d is still serving on %s: stop it first", id, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))))
		}
	}
	return nil
}

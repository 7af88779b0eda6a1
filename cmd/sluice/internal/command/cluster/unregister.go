package cluster

import (
	"context"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/internal/units"
)

func newUnregisterCommand() *cobra.Command {
	var f connect.Flags
	var controller, dryRun bool
	cmd := &cobra.Command{
		Use:   "unregister ID",
		Short: "Unregister a decommissioned broker or controller",
		Long: `Unregister a decommissioned broker. While registered, it blocks feature upgrades that it does not
support. Its replicas stay assigned to it, so move them first with "sluice cluster drain"; the
command warns of any that remain. They no longer count for an unset min.insync.replicas, and internal
topics replace or drop theirs. A running broker cannot be unregistered; a restarted one registers again.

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
			if controller {
				err = refuseVoter(ctx, c, int32(id))
			} else {
				err = checkBroker(ctx, c, int32(id), cmd.ErrOrStderr())
			}
			if err != nil {
				return err
			}
			if dryRun {
				_, err = fmt.Fprintln(cmd.OutOrStdout(), "nothing was changed (--dry-run)")
				return err
			}
			var code int16
			var message *string
			kind := "broker"
			if controller {
				kind = "controller"
				req := &kmsg.UnregisterControllerRequest{ControllerID: int32(id)}
				var resp *kmsg.UnregisterControllerResponse
				resp, err = req.RequestWith(ctx, c.Client)
				if err == nil {
					code, message = resp.ErrorCode, resp.ErrorMessage
				}
			} else {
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
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "check and warn, and change nothing")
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

// checkBroker fails if the broker is still serving. Once unregistered it would lead nothing until
// restarted, and a single-node cluster would become unavailable. It warns of the replicas that stay.
func checkBroker(ctx context.Context, c *connect.Client, id int32, stderr io.Writer) error {
	m, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, c.Client)
	if err != nil {
		return c.Explain(err)
	}
	for _, b := range m.Brokers {
		if b.NodeID == id {
			return fmt.Errorf("broker %d is still serving on %s: stop it first", id, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))))
		}
	}
	warn(stderr, replicasLeft(m.Topics, id)...)
	return nil
}

// replicasLeft describes the partitions that depend on a broker that is down.
func replicasLeft(topics []kmsg.MetadataResponseTopic, id int32) (warnings []string) {
	var held, offline int
	for _, t := range topics {
		for _, p := range t.Partitions {
			switch {
			case !slices.Contains(p.Replicas, id):
			case p.Leader < 0:
				offline++
			default:
				held++
			}
		}
	}
	if offline > 0 {
		warnings = append(warnings, fmt.Sprintf("broker %d may have the only complete replica of %s without a leader: keep its disks, and run `sluice recover`",
			id, units.Count(offline, "partition")))
	}
	if held > 0 {
		warnings = append(warnings, fmt.Sprintf("%s will lack a replica until you run `sluice cluster drain %d`, or a new broker takes that ID; "+
			"unless min.insync.replicas is set, one with fewer than three left accepts writes on a single broker", units.Count(held, "partition"), id))
	}
	return warnings
}

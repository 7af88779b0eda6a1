package cluster

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/client/quorum"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/internal/units"
)

func newQuorumAddCommand() *cobra.Command {
	var f quorumFlags
	cmd := &cobra.Command{
		Use:   "add ID@HOST:PORT[:DIRECTORY-ID]",
		Short: "Promote an observer to voter",
		Long: `Promote an observer to voter. The controller must be formatted with "sluice format
--no-initial-controllers", running, and listed as an observer by "describe". HOST:PORT is its
controller listener. DIRECTORY-ID defaults to the observer's.

This needs a dynamic quorum (kraft.version 1), not controller.quorum.voters.`,
		Example: `  sluice cluster quorum add 4@controller-4.example.com:9093`,
		Args:    exit.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			v, err := parseVoter(args[0])
			if err != nil {
				return err
			}
			c, ctx, done, err := f.open(cmd)
			if err != nil {
				return err
			}
			defer done()
			q, err := c.Describe(ctx)
			if err != nil {
				return err
			}
			is := func(r quorum.Replica) bool { return r.ReplicaID == v.id }
			if v.directory == ([16]byte{}) {
				if slices.ContainsFunc(q.CurrentVoters, is) && !slices.ContainsFunc(q.Observers, is) {
					_, err = fmt.Fprintf(cmd.OutOrStdout(), "controller %d is already a voter\n", v.id)
					return err
				}
				v.directory, err = findDirectory(currentObservers(q), v.id, "observer")
				if err != nil {
					return err
				}
			}
			if err := q.Add(ctx, c.Route, quorum.Voter{ID: v.id, Directory: v.directory, Host: v.host, Port: v.port}, c.Timeout()); err != nil {
				return v.advise(connect.Failure(c.Client, err))
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "controller %d is now a voter\n", v.id)
			return err
		},
	}
	f.Add(cmd)
	return cmd
}

// advise adds the next step to the leader's refusal to add this voter.
func (v voter) advise(err error) error {
	switch {
	case errors.Is(err, kerr.DuplicateVoter):
		return fmt.Errorf("%w: if the node has a new metadata directory, run `sluice cluster quorum remove %d` first", err, v.id)
	case errors.Is(err, kerr.RequestTimedOut):
		return fmt.Errorf("%w: the node must have the controller role, be caught up, and listen on %s", err, net.JoinHostPort(v.host, strconv.Itoa(int(v.port))))
	}
	return err
}

// currentObservers returns the observer that fetched last for each node id. The leader keeps
// listing a replaced node's old directory for some minutes.
func currentObservers(q quorum.Quorum) (current []quorum.Replica) {
	latest := map[int32]int64{}
	for _, o := range q.Observers {
		if at, seen := latest[o.ReplicaID]; !seen || o.LastFetchTimestamp > at {
			latest[o.ReplicaID] = o.LastFetchTimestamp
		}
	}
	for _, o := range q.Observers {
		if o.LastFetchTimestamp == latest[o.ReplicaID] {
			current = append(current, o)
		}
	}
	return current
}

func newQuorumRemoveCommand() *cobra.Command {
	var f quorumFlags
	var dryRun bool
	cmd := &cobra.Command{
		Use:   "remove ID[:DIRECTORY-ID]",
		Short: "Remove a voter from the quorum",
		Long: `Remove a voter from the quorum, whether or not it is running. DIRECTORY-ID is needed only if two
voters have the same ID, for example after a disk replacement.

The command refuses unless a majority of the remaining voters is caught up. Without that majority,
the quorum could neither commit nor undo the change. It warns if the quorum would survive fewer losses.`,
		Example: `  sluice cluster quorum remove 4`,
		Args:    exit.Args(cobra.ExactArgs(1)),
		RunE: func(cmd *cobra.Command, args []string) error {
			number, directoryID, given := strings.Cut(args[0], ":")
			id, err := strconv.ParseInt(number, 10, 32)
			if err != nil || id < 0 {
				return exit.Usagef("%s: want a controller's id, or ID:DIRECTORY-ID", args[0])
			}
			var directory [16]byte
			if given {
				directory, err = parseDirectoryID(directoryID)
				if err != nil {
					return err
				}
			}
			c, ctx, done, err := f.open(cmd)
			if err != nil {
				return err
			}
			defer done()
			if !given {
				q, err := c.Describe(ctx)
				if err != nil {
					return err
				}
				directory, err = findDirectory(q.CurrentVoters, int32(id), "voter")
				if err != nil {
					return err
				}
			}
			warnings, err := checkRemoval(ctx, c, int32(id), directory)
			if err != nil {
				return err
			}
			warn(cmd.ErrOrStderr(), warnings...)
			if dryRun {
				_, err = fmt.Fprintln(cmd.OutOrStdout(), "nothing was changed (--dry-run)")
				return err
			}
			if err := quorum.Remove(ctx, c.Route, quorum.Voter{ID: int32(id), Directory: directory}); err != nil {
				return connect.Failure(c.Client, err)
			}
			_, err = fmt.Fprintf(cmd.OutOrStdout(), "controller %d is no longer a voter\n", id)
			return err
		},
	}
	cmd.Flags().BoolVar(&dryRun, "dry-run", false, "check and warn, and change nothing")
	f.Add(cmd)
	return cmd
}

// checkRemoval fails unless a majority of the other voters is caught up. The leader uses
// a new voter set as soon as it appends it, so it would lose the quorum.
func checkRemoval(ctx context.Context, c connect.VoterClient, id int32, directory [16]byte) (warnings []string, _ error) {
	others := func(replicas []quorum.Replica) quorum.Lagging {
		return slices.DeleteFunc(slices.Clone(replicas), func(r quorum.Replica) bool { return r.ReplicaID == id && r.ReplicaDirectoryID == directory })
	}
	safe := func(q quorum.Quorum, lagging quorum.Lagging) bool {
		down := len(others(lagging))
		return down == 0 || 2*down < len(others(q.CurrentVoters))
	}
	q, lagging, err := c.Watch(ctx, safe)
	if err != nil {
		return nil, err
	}
	if !safe(q, lagging) {
		return nil, fmt.Errorf("cannot remove controller %d: the remaining voters would have no majority: %v; start or remove such voters first", id, others(lagging))
	}
	return smallerQuorum(len(q.CurrentVoters), len(others(q.CurrentVoters))), nil
}

// smallerQuorum returns a warning if a quorum that shrinks survives fewer losses, or none.
func smallerQuorum(before, after int) []string {
	survives := func(voters int) int { return (voters - 1) / 2 }
	switch {
	case after == before || after == 0: // the leader refuses both
	case survives(after) == 0:
		return []string{fmt.Sprintf("the quorum will have %s, so the loss of one stops the cluster; add a voter soon", units.Count(after, "voter"))}
	case survives(after) < survives(before):
		return []string{fmt.Sprintf("the quorum will have %d voters, and survive the loss of %d instead of %d", after, survives(after), survives(before))}
	}
	return nil
}

// voter is a controller named on the command line.
type voter struct {
	id        int32
	host      string
	port      uint16
	directory [16]byte // zero: not given
}

func parseVoter(text string) (v voter, err error) {
	wrong := exit.Usagef("%s: want ID@HOST:PORT or ID@HOST:PORT:DIRECTORY-ID", text)
	number, address, found := strings.Cut(text, "@")
	id, err := strconv.ParseInt(number, 10, 32)
	if !found || err != nil || id < 0 {
		return v, wrong
	}
	host, port, err := net.SplitHostPort(address)
	if hostPort, directory, found := strings.CutLast(address, ":"); err != nil && found {
		v.directory, err = parseDirectoryID(directory)
		if err != nil {
			return v, err
		}
		host, port, err = net.SplitHostPort(hostPort)
	}
	if err != nil || host == "" {
		return v, wrong
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil || n == 0 {
		return v, wrong
	}
	v.id = int32(id)
	v.host = host
	v.port = uint16(n)
	return v, nil
}

// parseDirectoryID parses an id in Kafka's form: unpadded base64url.
func parseDirectoryID(text string) (id [16]byte, err error) {
	b, err := base64.RawURLEncoding.DecodeString(text)
	if err != nil || len(b) != len(id) {
		return id, exit.Usagef("%q is not a directory id: see `sluice cluster quorum describe` or the directory's meta.properties", text)
	}
	return [16]byte(b), nil
}

// findDirectory returns the directory id of the replica with this node id, which must be unique.
func findDirectory(replicas []quorum.Replica, id int32, role string) (directory [16]byte, err error) {
	found := 0
	for _, r := range replicas {
		if r.ReplicaID == id {
			directory = r.ReplicaDirectoryID
			found++
		}
	}
	switch {
	case found == 0:
		return directory, exit.With(exit.NotFound, fmt.Errorf("the metadata quorum has no %s %d; `sluice cluster quorum describe` shows its nodes", role, id))
	case directory == [16]byte{}:
		return directory, errors.New("the voters of this quorum are fixed by controller.quorum.voters; `sluice cluster features upgrade " +
			"kraft.version=1` makes the quorum dynamic")
	case found > 1:
		return directory, exit.Usagef("there are %d %ss with id %d: add the directory id from `sluice cluster quorum describe`", found, role, id)
	}
	return directory, nil
}

package redpanda

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/client/groups"
	"sluice/client/offsets"
	"sluice/client/queue"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/output"
)

func groupList(ctx context.Context, in *invocation) error {
	states := in.flags.StringSliceP("states", "s", nil, "only groups in these states")
	c, err := in.parse()
	if err != nil {
		return err
	}
	return in.withClient(ctx, c, func(ctx context.Context, cl *connect.Client) error {
		listed, err := cl.Admin.ListGroups(ctx, *states...)
		if err != nil {
			return cl.Explain(err)
		}
		rows := []string{"BROKER\tGROUP\tSTATE"}
		for _, g := range listed.Sorted() {
			rows = append(rows, fmt.Sprintf("%d\t%s\t%s", g.Coordinator, cell(g.Group), g.State))
		}
		return in.printTable(rows...)
	})
}

func groupDelete(ctx context.Context, in *invocation) error {
	c, err := in.parseNames("group")
	if err != nil {
		return err
	}
	return in.withClient(ctx, c, func(ctx context.Context, cl *connect.Client) error {
		deleted, err := queue.NewClient(cl.Client).DeleteGroups(ctx, in.names()...)
		if err != nil {
			return cl.Explain(err)
		}
		results := map[string]error{}
		for _, g := range deleted {
			results[g.Group] = withReason(g.Err, g.ErrMessage)
			output.Warn(in.Err, g.Warning)
		}
		return in.printStatuses("GROUP", results)
	})
}

func groupDescribe(ctx context.Context, in *invocation) error {
	summary := in.flags.BoolP("print-summary", "s", false, "print only the summary")
	commits := in.flags.BoolP("print-commits", "c", false, "print only the offsets")
	byTopic := in.flags.BoolP("print-lag-per-topic", "t", false, "print the summary and the lag of each topic")
	c, err := in.parseNames("group")
	if err != nil {
		return err
	}
	if *commits && (*summary || *byTopic) {
		return errors.New("--print-commits excludes --print-summary and --print-lag-per-topic")
	}
	return in.withClient(ctx, c, func(ctx context.Context, cl *connect.Client) error {
		var rows []string
		var failure error
		for _, id := range in.names() {
			g, err := describeGroup(ctx, cl, id)
			if err != nil {
				return err
			}
			groups.ReadLag(ctx, cl.Client, g)
			for _, p := range g.Partitions {
				if p.Err != nil { // the total would look too small
					failure = cmp.Or(failure, fmt.Errorf("cannot read the lag of %s-%d: %w", p.Topic, p.Partition, p.Err))
				}
			}
			if !*commits {
				rows = appendTable(rows, summaryRows(g))
			}
			switch {
			case *byTopic:
				rows = appendTable(rows, topicLagRows(g))
			case !*summary && len(g.Partitions) > 0:
				rows = appendTable(rows, commitRows(g))
			}
		}
		return cmp.Or(in.printTable(rows...), failure)
	})
}

// describeGroup returns a group that does not exist too, as rpk does.
func describeGroup(ctx context.Context, cl *connect.Client, id string) (*groups.Group, error) {
	g, err := groups.Describe(ctx, cl.Client, id)
	if err != nil {
		return nil, cl.Explain(err)
	}
	if g.Err != nil && !errors.Is(g.Err, kerr.GroupIDNotFound) {
		return nil, cl.Refused("describe the group "+id, g.Err, "")
	}
	return g, nil
}

// appendTable separates two tables by an empty line, which also gives each its own column widths.
func appendTable(rows, table []string) []string {
	if len(rows) > 0 {
		rows = append(rows, "")
	}
	return append(rows, table...)
}

func summaryRows(g *groups.Group) []string {
	return []string{
		"GROUP\t" + cell(g.ID), fmt.Sprint("COORDINATOR-NODE\t", g.Coordinator.NodeID), "STATE\t" + cmp.Or(g.State, "Dead"),
		"BALANCER\t" + cell(g.Assignor), fmt.Sprint("MEMBERS\t", len(g.Members)), fmt.Sprint("TOTAL-LAG\t", max(g.Lag(), 0)),
	}
}

func topicLagRows(g *groups.Group) []string {
	lags := map[string]int64{}
	for _, p := range g.Partitions {
		lags[p.Topic] = groups.AddLag(lags[p.Topic], max(p.Lag, 0))
	}
	rows := []string{"TOPIC\tLAG"}
	for _, topic := range slices.Sorted(maps.Keys(lags)) {
		rows = append(rows, fmt.Sprintf("%s\t%d", cell(topic), lags[topic]))
	}
	return rows
}

func commitRows(g *groups.Group) []string {
	number := func(n int64) string {
		if n == groups.Unknown {
			return "-"
		}
		return strconv.FormatInt(n, 10)
	}
	rows := []string{"TOPIC\tPARTITION\tCURRENT-OFFSET\tLOG-START-OFFSET\tLOG-END-OFFSET\tLAG\tMEMBER-ID\tCLIENT-ID\tHOST"}
	for _, p := range g.Partitions {
		if p.End == 0 { // rpk shows no lag before the first record
			p.Lag = groups.Unknown
		}
		owner := cmp.Or(p.Owner, &groups.Member{})
		rows = append(rows, fmt.Sprintf("%s\t%d\t%s\t%s\t%s\t%s\t%s\t%s\t%s", cell(p.Topic), p.Partition,
			number(p.Committed), number(p.Start), number(p.End), number(p.Lag), cell(owner.ID), cell(owner.ClientID), owner.Host))
	}
	return rows
}

func groupSeek(ctx context.Context, in *invocation) error {
	to := in.flags.String("to", "", "start, end, or a Unix time in seconds, milliseconds or nanoseconds")
	topics := in.flags.StringSlice("topics", nil, "only these topics")
	allowNew := in.flags.Bool("allow-new-topics", false, "accept topics in which the group has no offsets")
	c, err := in.parse()
	if err != nil {
		return err
	}
	position, isTime := unixTime(*to)
	switch {
	case in.flags.NArg() != 1:
		return errors.New("name one group")
	case *to == "start":
		position = offsets.Beginning
	case *to == "end":
		position = offsets.End
	case !isTime:
		return errors.New("--to: want start, end, or a Unix time of 10, 13 or 19 digits")
	}
	return in.withClient(ctx, c, func(ctx context.Context, cl *connect.Client) error {
		g, err := describeGroup(ctx, cl, in.flags.Arg(0))
		if err != nil {
			return err
		}
		selection, stored := offsets.Selection{}, g.Stored()
		for _, topic := range *topics {
			if stored[topic] == nil && !*allowNew {
				return fmt.Errorf("the group has no offsets in %s: add --allow-new-topics", topic)
			}
			selection[topic] = nil
		}
		if len(selection) == 0 {
			for topic := range stored {
				selection[topic] = nil // rpk also moves the partitions without an offset
			}
		}
		moves, err := g.PlanReset(ctx, cl.Client, selection, groups.To(position))
		if err != nil {
			return cl.Explain(err)
		}
		warning, err := queue.NewClient(cl.Client).Reset(ctx, g, moves)
		if err != nil {
			return cl.Explain(err)
		}
		output.Warn(in.Err, warning)
		rows := []string{"TOPIC\tPARTITION\tPRIOR-OFFSET\tCURRENT-OFFSET"}
		for _, m := range moves {
			rows = append(rows, fmt.Sprintf("%s\t%d\t%d\t%d", m.Topic, m.Partition, m.From, m.To))
		}
		return in.printTable(rows...)
	})
}

// unixTime reads a time whose unit follows from its length, as in rpk.
func unixTime(text string) (_ offsets.Position, ok bool) {
	n, err := strconv.ParseUint(text, 10, 63)
	switch {
	case err != nil:
	case len(text) == 10:
		return offsets.AtTime(int64(n) * 1000), true
	case len(text) == 13:
		return offsets.AtTime(int64(n)), true
	case len(text) == 19:
		return offsets.AtTime(int64(n) / 1_000_000), true
	}
	return offsets.Position{}, false
}

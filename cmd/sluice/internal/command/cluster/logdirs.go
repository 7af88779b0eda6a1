package cluster

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/cli/output"
)

// logDir is a log directory of a broker.
type logDir struct {
	Broker      int32           `json:"broker"`
	Dir         string          `json:"directory"`
	Bytes       int64           `json:"bytes"`       // of the requested replicas
	UsableBytes int64           `json:"usableBytes"` // free on its volume; -1: not known
	TotalBytes  int64           `json:"totalBytes"`  // size of its volume; -1: not known
	Cordoned    bool            `json:"cordoned"`    // gets no new replicas
	Error       string          `json:"error,omitempty"`
	Replicas    []logDirReplica `json:"replicas"`
}

type logDirReplica struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Bytes     int64  `json:"bytes"`
	Lag       int64  `json:"lag"`    // in records
	Future    bool   `json:"future"` // being moved here from another directory
}

func newLogDirsCommand() *cobra.Command {
	var f connect.Options
	cmd := &cobra.Command{
		Use:   "log-dirs [TOPIC...]",
		Short: "Show the log directories of all brokers and their disk usage",
		Long: `Show the log directories of all brokers and their disk usage. With TOPIC, show the location and size
of each replica.`,
		Example: `  sluice cluster log-dirs
  sluice cluster log-dirs orders`,
		ValidArgsFunction: connect.CompleteTopics(&f.Flags),
		RunE: connect.Connected(&f.Flags, func(ctx context.Context, c *connect.Client, cmd *cobra.Command, topics []string) error {
			var chosen kadm.TopicsSet
			for _, topic := range topics {
				t, err := connect.FindTopic(ctx, c, topic)
				if err != nil {
					return err
				}
				chosen.Add(topic, t.Partitions.Numbers()...)
			}
			dirs, err := fetchLogDirs(ctx, c, chosen)
			return errors.Join(f.Print(cmd.OutOrStdout(), dirs, func(w io.Writer) error {
				if len(topics) > 0 {
					return writeReplicas(w, dirs)
				}
				return writeLogDirs(w, dirs)
			}), err)
		}),
	}
	return f.AddTo(cmd)
}

// fetchLogDirs describes every broker's directories, for the chosen partitions or all. If a broker
// fails, it returns partial results with the error.
func fetchLogDirs(ctx context.Context, c *connect.Client, chosen kadm.TopicsSet) ([]logDir, error) {
	described, err := c.Admin.DescribeAllLogDirs(ctx, chosen)
	dirs := []logDir{}
	for _, d := range described.Sorted() {
		dir := logDir{
			Broker: d.Broker, Dir: d.Dir, Bytes: d.Size(), UsableBytes: d.UsableBytes, TotalBytes: d.TotalBytes, Cordoned: d.IsCordoned,
			Replicas: []logDirReplica{},
		}
		if d.Err != nil {
			dir.Error = c.Explain(d.Err).Error()
		}
		for _, p := range d.Topics.Sorted() {
			dir.Replicas = append(dir.Replicas, logDirReplica{p.Topic, p.Partition, p.Size, p.OffsetLag, p.IsFuture})
		}
		dirs = append(dirs, dir)
	}
	return dirs, c.Explain(err)
}

func writeLogDirs(w io.Writer, dirs []logDir) error {
	table := output.NewTable("BROKER", "DIRECTORY", "REPLICAS", "SIZE", "FREE", "OF", "")
	for _, d := range dirs {
		state := " "
		switch {
		case d.Error != "":
			state = "offline: " + d.Error
		case d.Cordoned:
			state = "cordoned"
		}
		table.Row(d.Broker, d.Dir, len(d.Replicas), output.Bytes(float64(d.Bytes)), bytesOrNone(d.UsableBytes), bytesOrNone(d.TotalBytes), state)
	}
	return table.Write(w)
}

func writeReplicas(w io.Writer, dirs []logDir) error {
	type row struct {
		logDirReplica
		dir logDir
	}
	var rows []row
	for _, d := range dirs {
		for _, r := range d.Replicas {
			rows = append(rows, row{r, d})
		}
	}
	slices.SortStableFunc(rows, func(a, b row) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	table := output.NewTable("TOPIC", "PARTITION", "BROKER", "DIRECTORY", "SIZE", "LAG", "")
	for _, r := range rows {
		state := " "
		if r.Future {
			state = "future replica"
		}
		table.Row(r.Topic, r.Partition, r.dir.Broker, r.dir.Dir, output.Bytes(float64(r.Bytes)), r.Lag, state)
	}
	return table.Write(w)
}

func bytesOrNone(n int64) string {
	if n < 0 {
		return ""
	}
	return output.Bytes(float64(n))
}

package kafkatool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"os/signal"
	"strconv"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/cmd/sluice/internal/cli/connect"
)

var (
	namedOffsets    = map[string]kgo.Offset{"earliest": kgo.NewOffset().AtStart(), "latest": kgo.NewOffset().AtEnd()}
	isolationLevels = map[string]kgo.IsolationLevel{"read_uncommitted": kgo.ReadUncommitted(), "read_committed": kgo.ReadCommitted()}
)

type consumerTool struct {
	*invocation
	topic, include, offset string
	partition, timeoutMs   int32
	limit, printed         int
	commit                 bool
}

func consoleConsumer(ctx context.Context, in *invocation) error {
	t, f, conn := &consumerTool{invocation: in}, in.flags, in.connectionFlags("", "")
	f.StringVar(&t.topic, "topic", "", "the topic to read")
	f.StringVar(&t.include, "include", "", "read the topics that match this regular expression")
	f.Int32Var(&t.partition, "partition", -1, "read only this partition")
	f.StringVar(&t.offset, "offset", "", "with --partition: an offset, earliest or latest")
	f.IntVar(&t.limit, "max-messages", -1, "exit after this many records")
	f.Int32Var(&t.timeoutMs, "timeout-ms", -1, "exit when no record arrives for this long")
	group := f.String("group", "", "the consumer group")
	fromBeginning := f.Bool("from-beginning", false, "start at the earliest offset unless one is committed")
	isolation := f.String("isolation-level", "", "read_committed or read_uncommitted")
	formatter := in.formatterFlags()
	in.alias("include", "whitelist")
	in.alias("command-config", "consumer.config")
	in.alias("command-property", "consumer-property")
	if err := in.parse(); err != nil {
		return err
	}
	conn.override("group.id", *group)
	conn.override("isolation.level", *isolation)
	if *fromBeginning {
		conn.override("auto.offset.reset", "earliest")
	}
	s, fileErr := conn.properties()
	options, optionsErr := t.options(s)
	format, formatErr := newRecordFormat(formatter)
	if err := cmp.Or(fileErr, optionsErr, formatErr); err != nil {
		return err
	}
	c, err := conn.open(ctx, s, options...)
	if err != nil {
		return err
	}
	defer c.CloseAllowingRebalance()
	err = t.consume(ctx, c, format)
	fmt.Fprintf(in.Err, "Processed a total of %d messages\n", t.printed)
	if t.commit {
		ctx, cancel := c.Bound(ctx)
		defer cancel()
		err = errors.Join(err, c.CommitMarkedOffsets(ctx))
	}
	return err
}

func (t *consumerTool) options(s settings) ([]kgo.Opt, error) {
	start, startErr := takeChoice(s, "auto.offset.reset", "latest", namedOffsets)
	isolation, isolationErr := takeChoice(s, "isolation.level", "read_uncommitted", isolationLevels)
	if err := cmp.Or(startErr, isolationErr); err != nil {
		return nil, err
	}
	// Control records are kept so that a commit can move past a transaction marker.
	options := []kgo.Opt{kgo.ConsumeStartOffset(start), kgo.ConsumeResetOffset(start), kgo.FetchIsolationLevel(isolation), kgo.KeepControlRecords()}
	group := s.take("group.id", "")
	if group != "" {
		t.commit = s.takeBool("enable.auto.commit", true)
		options = append(options, kgo.ConsumerGroup(group), kgo.AutoCommitMarks(), kgo.BlockRebalanceOnPoll())
	}
	switch {
	case (t.topic == "") == (t.include == ""):
		return nil, errors.New("give exactly one of --topic and --include")
	case t.partition < 0 && t.offset != "":
		return nil, errors.New("--offset needs --partition")
	case t.partition >= 0 && (group != "" || t.include != ""):
		return nil, errors.New("--partition excludes --group and --include")
	case t.include != "":
		return append(options, kgo.ConsumeTopics(topicPattern(t.include)), kgo.ConsumeRegex()), nil
	case t.partition < 0:
		return append(options, kgo.ConsumeTopics(t.topic), kgo.AllowAutoTopicCreation()), nil
	}
	if named, ok := namedOffsets[t.offset]; ok {
		start = named
	} else if at, err := strconv.ParseUint(t.offset, 10, 63); err == nil {
		start = kgo.NewOffset().At(int64(at))
	} else if t.offset != "" {
		return nil, fmt.Errorf("--offset %s: want an offset, earliest or latest", t.offset)
	}
	return append(options, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{t.topic: {t.partition: start}})), nil
}

// consume prints records until the limit, the timeout, a signal or a closed pipe.
func (t *consumerTool) consume(ctx context.Context, c *connect.Client, format recordFormat) error {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt, syscall.SIGTERM)
	defer stop()
	signal.Ignore(syscall.SIGPIPE) // a write error lets the consumer leave its group
	for t.printed != t.limit {
		fetches := t.poll(ctx, c)
		for _, e := range fetches.Errors() {
			if errors.Is(e.Err, context.Canceled) || errors.Is(e.Err, context.DeadlineExceeded) {
				return nil
			} else if !kerr.IsRetriable(e.Err) {
				return c.Explain(e.Err)
			}
		}
		for r := range fetches.RecordsAll() {
			if !r.Attrs.IsControl() {
				if t.printed == t.limit {
					break
				}
				line, err := format.render(r)
				if err != nil {
					return err
				}
				if _, err := t.Out.Write(line); errors.Is(err, syscall.EPIPE) {
					return nil
				} else if err != nil {
					return err
				}
				t.printed++
			}
			if t.commit {
				c.MarkCommitRecords(r)
			}
		}
		c.AllowRebalance()
	}
	return nil
}

func (t *consumerTool) poll(ctx context.Context, c *connect.Client) kgo.Fetches {
	if t.timeoutMs >= 0 {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Duration(t.timeoutMs)*time.Millisecond)
		defer cancel()
	}
	return c.PollFetches(ctx)
}

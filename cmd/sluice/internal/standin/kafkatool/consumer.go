package kafkatool

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

type consumerTool struct {
	*invocation
	topic, include, offset string
	partition              int32
	commit                 bool // set by options
}

func consoleConsumer(ctx context.Context, in *invocation) error {
	t, p, f, conn := &consumerTool{invocation: in}, in.printerFlags(), in.flags, in.connectionFlags("", "")
	f.StringVar(&t.topic, "topic", "", "the topic to read")
	f.StringVar(&t.include, "include", "", "read the topics that match this regular expression")
	f.Int32Var(&t.partition, "partition", -1, "read only this partition")
	f.StringVar(&t.offset, "offset", "", "with --partition: an offset, earliest or latest")
	f.BoolVar(&p.skipErrors, "skip-message-on-error", false, "skip a record that cannot be deserialized")
	group := f.String("group", "", "the consumer group")
	fromBeginning := f.Bool("from-beginning", false, "start at the earliest offset unless one is committed")
	isolation := f.String("isolation-level", "", "read_committed or read_uncommitted")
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
	if err := cmp.Or(fileErr, optionsErr, p.loadFormat()); err != nil {
		return err
	}
	c, err := conn.open(ctx, s, options...)
	if err != nil {
		return err
	}
	defer c.CloseAllowingRebalance()
	err = p.consume(ctx, c, func(r *kgo.Record, outcome recordOutcome) {
		if t.commit && outcome != unread {
			c.MarkCommitRecords(r)
		}
	})
	if t.commit {
		ctx, cancel := c.Bound(ctx)
		defer cancel()
		err = errors.Join(err, c.CommitMarkedOffsets(ctx))
	}
	return err
}

func (t *consumerTool) options(s settings) ([]kgo.Opt, error) {
	group := s.take("group.id", "")
	start, startErr := takeStart(s, t.Start, group != "")
	isolation, isolationErr := takeChoice(s, "isolation.level", "read_uncommitted", isolationLevels)
	membership, membershipErr := takeMembership(s, group)
	if err := cmp.Or(startErr, isolationErr, membershipErr); err != nil {
		return nil, err
	}
	// Control records are kept so that a commit can move past a transaction marker.
	options := []kgo.Opt{
		kgo.ConsumeStartOffset(start), kgo.ConsumeResetOffset(start), kgo.FetchIsolationLevel(isolation), kgo.KeepControlRecords(),
		kgo.Rack(s.take("client.rack", "")),
	}
	if group != "" {
		t.commit = s.takeBool("enable.auto.commit", true)
		options = append(options, membership...)
	}
	if s.takeBool("allow.auto.create.topics", true) && t.include == "" && t.partition < 0 {
		options = append(options, kgo.AllowAutoTopicCreation())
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
		return append(options, kgo.ConsumeTopics(t.topic)), nil
	}
	if named, ok := namedOffsets[strings.ToLower(t.offset)]; ok {
		start = named
	} else if at, err := strconv.ParseUint(t.offset, 10, 63); err == nil {
		start = kgo.NewOffset().At(int64(at))
	} else if t.offset != "" {
		return nil, fmt.Errorf("--offset %s: want an offset, earliest or latest", t.offset)
	}
	return append(options, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{t.topic: {t.partition: start}})), nil
}

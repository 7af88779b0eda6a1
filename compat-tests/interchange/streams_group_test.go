package interchange

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
)

// Kafka Streams instances with standby tasks keep running while the directory moves from Sluice to
// Kafka and back. Each broker loads the topology, members and tasks that the other stored.
func TestStreamsGroup_ThereAndBack(t *testing.T) {
	classpath := sluicetest.InstallJava(t, "../eos/java/pom.xml", "../eos/java/out/4.4.0", "../eos/java/CopyAndCount.java")
	k := newKafka(t, "group.streams.min.heartbeat.interval.ms=200\ngroup.streams.heartbeat.interval.ms=200\ngroup.streams.num.standby.replicas=1\n")
	s := sluicetest.New(t)
	s.Address, s.Args = k.address, []string{"--config", k.properties, "--admin", s.Admin,
		"--set", "group.streams.topology.description.plugin.class=org.apache.kafka.server.streams.InMemoryTopologyDescriptionPlugin"}
	s.Launch()
	s.WaitReady()
	app := &streamsApp{t: t, client: (&liveGroups{t: t, address: k.address}).client(kgo.ConsumeTopics("out"))}
	if _, err := kadm.NewClient(app.client).CreateTopics(t.Context(), 4, 1, nil, "in", "out"); err != nil {
		t.Fatal(err)
	}
	instance := func() *sluicetest.Program {
		return sluicetest.StartProgram(t, sluicetest.Program{
			Name: "instance", Command: sluicetest.Java(classpath, "CopyAndCount", "streams"),
			Env: []string{"BOOTSTRAP=" + k.address, "APPLICATION=app", "STATE=" + t.TempDir(), "INPUT=in", "OUTPUT=out", "GUARANTEE=at_least_once"},
		})
	}
	first := instance()
	instance()
	before := app.stable(4, true)
	app.count(1)
	out, code := sluicetest.Run(t, []string{"SLUICE_BOOTSTRAP=" + k.address}, "group", "describe", "app")
	if code != 0 || !strings.Contains(out, "app-by-bucket-repartition") || !strings.Contains(out, "StreamThread-2") {
		t.Errorf("group describe: exit code %d:\n%s", code, out)
	}
	s.Stop()

	k.start()
	app.count(2)
	if after := app.stable(4, false); !slices.Equal(after, before) {
		t.Errorf("Kafka has\n%s\nSluice had\n%s", after, before)
	}
	first.Terminate(time.Minute)
	app.stable(2, false)
	instance()
	before = app.stable(4, false)
	k.stop()

	s.Launch()
	s.WaitReady()
	app.count(3)
	if after := app.stable(4, true); !slices.Equal(after, before) {
		t.Errorf("Sluice has\n%s\nKafka had\n%s", after, before)
	}
}

type streamsApp struct {
	t      *testing.T
	client *kgo.Client
}

// stable waits for a stable group and returns each member's ID and active tasks.
func (a *streamsApp) stable(members int, withDescription bool) (lines []string) {
	a.t.Helper()
	sluicetest.Eventually(a.t, 2*time.Minute, func(ctx context.Context) error {
		resp, err := (&kmsg.StreamsGroupDescribeRequest{Groups: []string{"app"}, IncludeTopologyDescription: true}).RequestWith(ctx, a.client)
		if err != nil {
			return err
		}
		g, standbys := resp.Groups[0], false
		lines = nil
		for _, m := range g.Members {
			lines = append(lines, fmt.Sprintln(m.MemberID, m.Assignment.ActiveTasks))
			standbys = standbys || len(m.Assignment.StandbyTasks) > 0
		}
		if g.State != "Stable" || len(lines) != members || standbys != (members > 2) || withDescription && g.TopologyDescription == nil {
			return fmt.Errorf("want %d stable members: %+v", members, g)
		}
		return nil
	})
	slices.Sort(lines)
	return lines
}

// count sends the nth record of one bucket, and waits until the application has counted it as such.
func (a *streamsApp) count(n int) {
	a.t.Helper()
	ctx, cancel := context.WithTimeout(a.t.Context(), 2*time.Minute)
	defer cancel()
	if err := a.client.ProduceSync(ctx, &kgo.Record{Topic: "in", Value: fmt.Append(nil, 10*n)}).FirstErr(); err != nil {
		a.t.Fatal(err)
	}
	for !slices.ContainsFunc(a.client.PollFetches(ctx).Records(), func(r *kgo.Record) bool { return string(r.Value) == fmt.Sprint(10*n, n) }) {
		if ctx.Err() != nil {
			a.t.Fatalf("record %d was not counted", n)
		}
	}
}

package upgrade

import (
	"slices"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/compat-tests/sluicetest"
)

// mirrors leaves a running and a stopped mirror, whose progress is in __sluice_state.
func mirrors(c *cluster) func() {
	const running, stopped = "running", "stopped" // each names a mirror and its topic
	node := sluicetest.Start(c.t)
	source := connect(c.t, &nodes{Cluster: &sluicetest.Cluster{Nodes: []*sluicetest.Process{node}}})
	for _, name := range []string{running, stopped} {
		source.createTopic(name, 1)
		source.produce(source.client, record(name, "before", "1"))
		c.cli("mirror", "create", name, "--from", node.Address, "--topics", name)
	}
	c.wantCommitted(running, "before=1")
	c.wantCommitted(stopped, "before=1")
	c.cli("mirror", "stop", stopped, "--force")
	return func() {
		source.produce(source.client, record(stopped, "ignored", "1"), record(running, "after", "1"))
		c.wantCommitted(running, "before=1 after=1")
		if c.newClient().ProduceSync(c.t.Context(), record(running, "local", "1")).FirstErr() == nil {
			c.t.Error("the running mirror's topic is writable")
		}
		c.produce(c.client, record(stopped, "local", "1"))
		c.wantCommitted(stopped, "before=1 local=1")
		c.cli("mirror", "describe", running) // it fails if a partition has halted
	}
}

// The release's mirror has discarded a drill's record, and follows every purge, which is not the default.
func TestReleaseMirrorKeepsItsCutsAndPurges(t *testing.T) {
	t.Parallel()
	for _, r := range slices.DeleteFunc(releases(t), release.lacksUnfinishedMarks) {
		t.Run(r.revision, func(t *testing.T) {
			const name = "drilled" // of the mirror and its topic
			node := sluicetest.Start(t)
			source := connect(t, &nodes{Cluster: &sluicetest.Cluster{Nodes: []*sluicetest.Process{node}}})
			source.createTopic(name, 1)
			source.produce(source.client, record(name, "purged", "1"))
			standby := oneNode(t, r)
			standby.Launch()
			standby.WaitReady()
			c := connect(t, standby)
			c.cli("mirror", "create", name, "--from", node.Address, "--topics", name, "--follow-purges", "all")
			c.wantCommitted(name, "purged=1")
			c.cli("mirror", "stop", name, "--force")
			c.produce(c.client, record(name, "drill", "1"))
			if _, err := c.tryCLI(t.Context(), "mirror", "rejoin", name); err == nil {
				t.Fatal("rejoin has found nothing to discard")
			}
			c.cli("mirror", "resume", name, "--accept-loss")
			source.produce(source.client, record(name, "before", "1"))
			c.wantCommitted(name, "purged=1 before=1")

			standby.upgrade(t, syscall.SIGTERM)
			source.produce(source.client, record(name, "after", "1"))
			deleted, err := source.admin.DeleteRecords(t.Context(), kadm.Offsets{name: {0: {Topic: name, At: 1}}})
			c.must(err, deleted.Error())
			c.wantCommitted(name, "before=1 after=1")
			c.wantPart("the topic's configs", string(c.cli("config", "get", "topic", name, "sluice.mirror")), `"cuts":"0:1:`)
		})
	}
}

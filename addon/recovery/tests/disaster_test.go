package tests

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/bucket"
	"sluice/addon/bucket/backup"
	"sluice/addon/recovery"
	"sluice/addon/recovery/plan"
	"sluice/broker/brokertest"
	"sluice/broker/manage"
	"sluice/storage/checkpoint"
)

const (
	siteMetadataDir = "/metadata"
	registryPort    = 8081
)

// A disaster is a site with a bucket, whose nodes keep their metadata on a disk of its own, and with an operator
// who does only what `sluice recover` prints.
type disaster struct {
	*site
	bucket *brokertest.Bucket // nil without one
	// commands counts the runs of `sluice recover`, and named has every loss that a plan has shown.
	commands int
	named    []plan.Loss
	reports  map[int32][]byte // that the operator has collected in this recovery
	damaged  map[int32]bool   // the nodes whose metadata log has been damaged since the last recovery
	at       time.Time        // that the operator restores to
	topics   []string         // that the operator names
}

func atDisaster(t *testing.T, nodes int, static, withBucket bool, test func(*disaster)) {
	d := &disaster{damaged: map[int32]bool{}}
	if withBucket {
		d.bucket = new(brokertest.NewBucket(t))
	}
	synctest.Test(t, func(t *testing.T) {
		d.site = newSite(t, nodes, static, d.tune)
		test(d)
	})
}

func (d *disaster) tune(id int32, configs map[string]string) {
	maps.Copy(configs, map[string]string{
		"metadata.log.dir": siteMetadataDir, "sluice.schema.registry.address": fmt.Sprintf("node%d:%d", id, registryPort),
		"offsets.topic.num.partitions": "2", "offsets.topic.replication.factor": "3", "default.replication.factor": "3",
		"transaction.state.log.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1",
		"rlmm.config.remote.log.metadata.topic.num.partitions": "1", "sluice.tiered.state.interval.ms": "5000",
		"sluice.log.remote.upload.max.age.ms": "3000", "remote.log.manager.task.interval.ms": "2000",
		"log.retention.check.interval.ms": "2000", "log.initial.task.delay.ms": "0", "sluice.controls.enable": "true",
	})
	delete(configs, "controller.quorum.auto.join.enable")
	if d.bucket != nil {
		configs["sluice.tiered.storage"] = d.bucket.URL()
	}
}

// wipe empties a directory of stopped nodes.
func (d *disaster) wipe(dir string, ids ...int32) {
	for _, id := range ids {
		d.Logf("node %d loses %s", id, dir)
		d.Must(d.Disk(id).RemoveAll(dir))
	}
}

// damageMetadata changes a byte in the middle of a stopped node's newest metadata segment that has records.
func (d *disaster) damageMetadata(id int32) {
	d.Logf("the metadata log of node %d is damaged", id)
	files := brokertest.ReadDisk(d.T, d.Disk(id), siteMetadataDir+"/__cluster_metadata-0")
	newest := ""
	for name, content := range files {
		if path.Ext(name) == ".log" && len(content) > 0 && !strings.Contains(name, "originals") {
			newest = max(newest, name)
		}
	}
	if newest == "" {
		return
	}
	d.damaged[id] = true
	files[newest][len(files[newest])/2] ^= 0x55
	d.Must(checkpoint.WriteFile(d.Disk(id), newest, files[newest]))
}

func (d *disaster) emptyBucket() {
	d.Log("the bucket loses everything")
	synctest.Wait() // or a running broker could write between the two steps
	d.Must(errors.Join(os.RemoveAll(d.bucket.Dir), os.Mkdir(d.bucket.Dir, 0o755)))
}

// anywhere is the node of a command without --config.
const anywhere = 0

func (d *disaster) onNode(id int32) (*manage.NodeRecovery, error) {
	var reports [][]byte
	for _, report := range d.reports {
		reports = append(reports, report)
	}
	return manage.OpenNodeRecovery(d.Context(), d.ConfigOnMachine(id), manage.NodeRecoveryOptions{Reports: reports, At: d.at})
}

// command runs `sluice recover` once.
func (d *disaster) command(node int32, flags ...string) (outcome *recovery.Outcome) {
	d.commands++
	d.withClient(time.Hour, func(ctx context.Context, client *kgo.Client) {
		var subject recovery.Subject = &recovery.Cluster{
			Connect: func(ctx context.Context) (*kgo.Client, error) {
				ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
				defer cancel()
				return client, client.Ping(ctx)
			},
			Unreachable: func(error) bool { return true }, Restore: d.restore, Timeout: 10 * time.Second, Selection: backup.Selection{Topics: d.topics, At: d.at},
		}
		if node != anywhere {
			own, err := d.onNode(node)
			d.Must(err)
			subject = recovery.InOrder(own, subject)
		}
		var err error
		outcome, err = recovery.Run(ctx, subject, recovery.Options{
			Apply: slices.Contains(flags, "--apply"), AcceptLoss: slices.Contains(flags, "--accept-loss"), MaxWait: time.Minute,
			Planned: func(p *plan.Plan) {
				d.named = append(d.named, p.Losses()...)
				d.Logf("recover on node %d %v: %s", node, flags, describePlan(p))
			},
			Began: func(s plan.Step) {
				d.Logf("  ... %s", s.Text)
			},
		})
		if err != nil {
			d.Fatalf("recover on node %d: %v\n%s", node, err, d.describe())
		}
	})
	d.Logf("  %s", outcome.Status)
	if len(outcome.Done) > 0 {
		d.Logf("  left: %s", describePlan(outcome.Plan))
	}
	return outcome
}

func describePlan(p *plan.Plan) string {
	var text strings.Builder
	for _, e := range p.Events {
		fmt.Fprintf(&text, "\n  happened: %s", e)
	}
	for _, s := range p.Steps {
		fmt.Fprintf(&text, "\n  %s: %s", s.Action, s.Text)
		for _, loss := range s.Losses {
			fmt.Fprintf(&text, "\n    loses %s", loss.Text)
		}
	}
	return text.String()
}

func (d *disaster) restore(ctx context.Context, request backup.Request) (*backup.Report, error) {
	for _, id := range d.IDs() {
		if b := d.Node(id); b != nil && b.Ready() == nil {
			return bucket.Restore(ctx, d.Internals(id), request, func(string) {})
		}
	}
	return nil, errors.New("no broker is ready")
}

// maxCommands ends a recovery that goes in circles.
const maxCommands = 40

// recover follows the plans until nothing needs recovery. As a service manager would, it first starts every node.
func (d *disaster) recover() {
	d.commands, d.named, d.reports = 0, nil, map[int32][]byte{}
	d.run(d.IDs()...)
	d.Settle(15 * time.Second)
	for outcome := d.command(anywhere); outcome.Status != recovery.Healthy; outcome = d.command(anywhere) {
		d.follow(anywhere, outcome)
	}
	d.await("every node to be ready", d.healthy)
	clear(d.damaged)
}

// follow takes the operator's steps of a plan that a command on a node has printed, and lets it take its own.
func (d *disaster) follow(node int32, outcome *recovery.Outcome) {
	if d.commands > maxCommands {
		d.Fatalf("the recovery does not end\n%s", d.describe())
	}
	changed := false
	for _, step := range outcome.Steps {
		switch {
		// What the operator has just done can make a loss unnecessary.
		case !step.Action.ByOperator() && changed:
			d.follow(node, d.command(node))
			return
		case !step.Action.ByOperator():
			d.follow(node, d.command(node, "--apply", "--accept-loss"))
			return
		// The command for the whole cluster comes when all nodes run.
		case step.Action == plan.Run && !slices.Contains(step.Command, "--config"):
			return
		}
		for _, id := range d.nodesOf(step) {
			changed = d.takeStep(step, id) || changed
		}
	}
}

// nodesOf finds the machines of a step. For one that names none, the operator picks the brokers without the
// controller role if it asks for those, or else a controller that has metadata, or else the first.
func (d *disaster) nodesOf(step plan.Step) []int32 {
	for _, id := range d.IDs() {
		if step.Node != nil && *step.Node == id || step.Node == nil && step.Address == brokertest.ControllerAddress(id) {
			return []int32{id}
		}
	}
	if strings.Contains(step.Text, "broker") {
		return d.IDs()[siteVoters:]
	}
	for _, id := range d.IDs()[:siteVoters] {
		if _, err := d.Disk(id).Stat(siteMetadataDir + "/__cluster_metadata-0"); err == nil {
			return []int32{id}
		}
	}
	return []int32{1}
}

// takeStep reports whether the step has given the next command something new.
func (d *disaster) takeStep(step plan.Step, id int32) bool {
	switch step.Action {
	case plan.Start:
		d.run(id)
		d.Settle(10 * time.Second)
	case plan.Stop:
		d.Halt(id)
	case plan.Run:
		if d.Node(id) == nil || !slices.Contains(step.Command, "--apply") { // an earlier step may have started it
			d.follow(id, d.command(id, step.Command...))
		}
		return true
	case plan.Report:
		own, err := d.onNode(id)
		d.Must(err)
		report, err := own.Report(d.Context())
		if err != nil || d.reports[id] != nil { // none of its disks has survived, or the operator has its file
			return false
		}
		d.commands++
		d.reports[id] = report
		return true
	default:
		d.Fatalf("the plan needs a repair by hand: %s\n%s", step.Text, d.describe())
	}
	return false
}

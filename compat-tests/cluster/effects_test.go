package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
)

// effects is the evidence that one fault has taken effect. Each step of a fault lasts until its
// effect shows. A nemesis without effects looks for none, so its faults last only their random time.
type effects struct {
	seen []string // what observe has confirmed, in order
	// deposed succeeds once the victim has lost the role for which it was chosen. target sets it, and
	// awaitElection clears it.
	deposed func(context.Context) error
}

// observe waits for an effect of the present fault, and fails the test if it does not show.
func (n *nemesis) observe(t *testing.T, effect string, shows func(context.Context) error) {
	t.Helper()
	if n.effects == nil {
		return
	}
	sluicetest.Eventually(t, stepLimit, func(ctx context.Context) error {
		if err := shows(ctx); err != nil {
			return fmt.Errorf("the fault did not take effect; expected %q: %w", effect, err)
		}
		return nil
	})
	n.effects.seen = append(n.effects.seen, effect)
}

// ---- processes

// crash kills a node, which must not have ended by itself.
func (n *nemesis) crash(t *testing.T, p *sluicetest.Process) {
	t.Helper()
	p.Kill()
	n.observe(t, fmt.Sprintf("a signal ended node %d", n.index(p)+1), func(context.Context) error {
		if code := p.WaitEnd(time.Second); code != -1 {
			return fmt.Errorf("it exited with %d", code)
		}
		return nil
	})
}

func (n *nemesis) suspend(t *testing.T, p *sluicetest.Process) {
	t.Helper()
	p.Pause()
	n.observe(t, fmt.Sprintf("node %d did not respond", n.index(p)+1), failsWith(context.DeadlineExceeded, "http://"+p.Admin+"/ready"))
}

func (n *nemesis) restart(t *testing.T, p *sluicetest.Process) {
	t.Helper()
	before := p.PID()
	p.Restart() // It fails unless the old process exits with 0 and the new one becomes ready.
	n.observe(t, fmt.Sprintf("node %d has a new process", n.index(p)+1), func(context.Context) error {
		if p.PID() == before {
			return errors.New("it has the old one")
		}
		return nil
	})
}

// failsWith returns a check that a brief HTTP request ends with the given error.
func failsWith(want error, url string) func(context.Context) error {
	return func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, 300*time.Millisecond)
		defer cancel()
		request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
		if err != nil {
			return err
		}
		response, err := http.DefaultClient.Do(request)
		if errors.Is(err, want) {
			return nil
		}
		if err != nil {
			return err
		}
		defer response.Body.Close()
		return fmt.Errorf("%s responded with %s", url, response.Status)
	}
}

// ---- roles

// A term is a node's tenure as the leader of a partition or of the metadata quorum.
type term struct{ node, epoch int32 }

// A role asks one broker for the newest term that it knows.
type role func(context.Context, *kgo.Broker) (term, error)

func partitionLeader(partition int32) role {
	return func(ctx context.Context, broker *kgo.Broker) (term, error) {
		response, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new(topic)}}}).RequestWith(ctx, broker)
		if err != nil {
			return term{}, err
		}
		for _, p := range response.Topics[0].Partitions {
			if p.Partition == partition {
				return term{p.Leader, p.LeaderEpoch}, nil
			}
		}
		return term{}, fmt.Errorf("no partition %d: error code %d", partition, response.Topics[0].ErrorCode)
	}
}

func quorumLeader(ctx context.Context, broker *kgo.Broker) (term, error) {
	quorum, err := describeQuorum(ctx, broker)
	return term{quorum.LeaderID, quorum.LeaderEpoch}, err
}

// newest asks every broker, because a victim of a fault may not respond or know only an old term.
func (n *nemesis) newest(ctx context.Context, r role) (term, error) {
	newest := term{node: -1, epoch: -1}
	var failures error
	for _, broker := range n.client.SeedBrokers() {
		briefly, cancel := context.WithTimeout(ctx, 2*time.Second)
		known, err := r(briefly, broker)
		cancel()
		if err == nil && known.epoch > newest.epoch {
			newest = known
		}
		failures = errors.Join(failures, err)
	}
	if newest.node < 1 {
		return newest, errors.Join(errors.New("no broker knows a leader"), failures)
	}
	return newest, nil
}

// target returns the node that has a role, and makes the fault last until a new term has begun.
func (n *nemesis) target(t *testing.T, r role) []*sluicetest.Process {
	t.Helper()
	var before term
	sluicetest.Eventually(t, progressLimit, func(ctx context.Context) (err error) {
		before, err = n.newest(ctx, r)
		return err
	})
	n.effects.deposed = func(ctx context.Context) error {
		now, err := n.newest(ctx, r)
		if err == nil && now.epoch <= before.epoch {
			return fmt.Errorf("node %d still leads in epoch %d", now.node, now.epoch)
		}
		return err
	}
	return []*sluicetest.Process{n.Nodes[before.node-1]}
}

// awaitElection returns at once unless the victim was chosen for its role.
func (n *nemesis) awaitElection(t *testing.T) {
	t.Helper()
	if n.effects == nil || n.effects.deposed == nil {
		return
	}
	n.observe(t, "a leader was elected in a new epoch", n.effects.deposed)
	n.effects.deposed = nil
}

// ---- the network

// dropRule matches a rule of deafen in the output of nft.
var dropRule = regexp.MustCompile(`ip saddr (\S+) counter packets (\d+)`)

// reconnect heals the network once every link that was cut has lost a packet.
func (n *nemesis) reconnect(t *testing.T) {
	t.Helper()
	n.observe(t, "each cut link dropped packets", func(ctx context.Context) error {
		// A link has no direction here: a node that hears no request may have nothing to send.
		dropped := map[[2]int]bool{}
		for node, namespace := range n.network.nodes {
			command := append(namespace.Exec(), "nft", "list", "chain", "ip", "cut", "in")
			rules, err := exec.CommandContext(ctx, command[0], command[1:]...).Output()
			if err != nil {
				return err
			}
			for _, rule := range dropRule.FindAllStringSubmatch(string(rules), -1) {
				peer := slices.Index(n.ips, rule[1])
				link := [2]int{min(node, peer) + 1, max(node, peer) + 1}
				dropped[link] = dropped[link] || rule[2] != "0"
			}
		}
		if len(dropped) == 0 {
			return errors.New("no link is cut")
		}
		for link, some := range dropped {
			if !some {
				return fmt.Errorf("the nodes %v lost none", link)
			}
		}
		return nil
	})
	n.awaitElection(t)
	n.heal(t)
}

// ---- disks

const noSpace = "no space left on device"

// watchDisks returns a function that waits until each victim reports a full disk, and a write has
// failed since the call. Only one need fail: the follower of a full leader has nothing to write.
func (n *nemesis) watchDisks(t *testing.T, victims []*sluicetest.Process) (await func()) {
	var lastWords []string
	for _, p := range victims {
		output := p.Output()
		lastWords = append(lastWords, output[max(0, len(output)-1000):])
	}
	return func() {
		t.Helper()
		for _, p := range victims {
			n.observe(t, fmt.Sprintf("node %d reported a full disk", n.index(p)+1), func(context.Context) error {
				if _, reason := p.Ready(); !strings.Contains(reason, "full") {
					n.disks[n.index(p)].records.fill(t, 0) // Retention may have made room.
					return fmt.Errorf("/ready says %q", reason)
				}
				return nil
			})
		}
		n.observe(t, "a write failed for lack of space", func(context.Context) error {
			for i, p := range victims {
				output := p.Output()
				if _, since, found := strings.Cut(output, lastWords[i]); found {
					output = since
				}
				if strings.Contains(output, noSpace) {
					return nil
				}
				n.disks[n.index(p)].records.fill(t, 0)
			}
			return errors.New("no node has logged one")
		})
	}
}

// exhaustMetadata waits until a node with a full metadata disk exits. It takes the node's reserve
// away, on which the metadata log would live for many minutes.
func (n *nemesis) exhaustMetadata(t *testing.T, victim *sluicetest.Process, disk volume) {
	t.Helper()
	n.observe(t, fmt.Sprintf("node %d exited", n.index(victim)+1), func(context.Context) error {
		if !victim.Running() {
			return nil
		}
		if err := os.Truncate(filepath.Join(string(disk), "data", "sluice-reserve"), 0); err != nil {
			return err
		}
		disk.fill(t, 0)
		return errors.New("it still runs")
	})
}

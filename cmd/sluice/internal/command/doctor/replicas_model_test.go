package doctor

import (
	"context"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"os/signal"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest"
	"sluice/cmd/sluice/internal/cli/connect"
	"sluice/cmd/sluice/internal/command/cluster"
	"sluice/cmd/sluice/internal/command/config"
	"sluice/protocol/ext/owntopic"
)

// walk is a cluster in which nothing about replicas is set. Its operator adds and removes brokers, and
// repairs only as the doctor advises. Node 1 is the controller, and stays.
type walk struct {
	site
	random  *rand.Rand
	work    *brokertest.Work
	cordons []int32
	written map[string]int // the acknowledged records, by topic
}

// The expected replicas and minimum, by the number of brokers.
var protectionOf = map[int]string{1: "1 of 1", 2: "1 of 2", 3: "2 of 3", 5: "2 of 3"}

// The walks do not run in parallel, because they replace the commands' dialer.
func TestReplicas_FollowTheBrokers(t *testing.T) {
	// A number is a size, which s reaches by stopping brokers and d by draining them.
	paths := []string{"1 2 3 5 s3 s2 s1 3", "5 d3 d2 d1 3 s1 2", "3 s1 5 s2 d1", "2 5 s1 3 d2 5 s3"}
	for seed, path := range paths[:brokertest.Size(2, len(paths))] {
		t.Run(path, func(t *testing.T) {
			runWalk(t, uint64(seed), func(w *walk) {
				for step := range strings.FieldsSeq(path) {
					size := int(step[len(step)-1] - '0')
					switch step[0] {
					case 's':
						w.stopAndRepair(w.pick(len(w.running()) - size))
					case 'd':
						w.drain(w.pick(len(w.running()) - size))
					default:
						w.grow(size)
					}
					w.check(size)
				}
			})
		})
	}
}

func TestDoctor_AdviceEndsAnOutageOfTheCoordinators(t *testing.T) {
	runWalk(t, 0, func(w *walk) {
		w.grow(3)
		w.check(3)
		w.Set(kmsg.ConfigResourceTypeTopic, "orders", "min.insync.replicas", "1")
		w.StopNode(2)
		w.StopNode(3)
		found := w.diagnose()["under-min-isr"]
		w.Contains(found, "__consumer_offsets stops consumer groups")
		for _, stopped := range regexp.MustCompile(`; (\S+) stops`).FindAllStringSubmatch(found, -1) {
			w.Must(w.run(strings.Replace(commandIn(found, "config set"), "TOPIC", stopped[1], 1)))
		}
		w.Pass(10 * time.Second)
		failures := w.tryAll()
		delete(failures, "work") // the queue's own topic still needs two replicas
		w.Equal(failures, "map[]")
	})
}

func TestDoctor_FindsAnInternalTopicWithOneReplicaInDevelopment(t *testing.T) {
	runWalk(t, 1, func(w *walk) {
		w.Configure(map[string]string{"transaction.state.log.replication.factor": "1"})
		w.grow(3)
		w.CreateAssigned("scratch", [][]int32{{1}})
		w.Contains(w.diagnose()["single-replica"], "1 partition has only one replica: __transaction_state-0")
	})
}

func runWalk(t *testing.T, seed uint64, test func(*walk)) {
	_, stop := signal.NotifyContext(t.Context(), os.Interrupt) // as commands do; the first use must not be in a bubble
	stop()
	synctest.Test(t, func(t *testing.T) { test(startWalk(t, seed)) })
}

func startWalk(t *testing.T, seed uint64) *walk {
	s := brokertest.NewOnDisks(t, brokertest.NewDisks(5), 1)
	s.Configure(map[string]string{
		"offsets.topic.num.partitions": "1", "transaction.state.log.num.partitions": "1", "share.coordinator.state.topic.num.partitions": "1",
	})
	for i := range s.Configs {
		s.Configs[i].Dev, s.Configs[i].AutoFormat = seed%2 == 1, true
	}
	dial := connect.DialPlaintext
	connect.DialPlaintext = s.Network.DialContext
	t.Cleanup(func() { connect.DialPlaintext = dial })
	return &walk{site: site{s}, random: rand.New(rand.NewPCG(seed, 1)), written: map[string]int{}}
}

func (w *walk) running() []int32 { return slices.DeleteFunc(w.IDs(), w.Stopped) }

func (w *walk) pick(count int) []int32 {
	ids := w.running()[1:]
	w.random.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	return ids[:count]
}

func (w *walk) run(line string) error {
	w.Log("sluice", line)
	root := &cobra.Command{SilenceUsage: true}
	root.AddCommand(cluster.NewCommand(), config.NewCommand())
	root.SetArgs(append(strings.Fields(line), "-b", brokertest.BrokerAddress(1)))
	root.SetOut(io.Discard)
	root.SetErr(io.Discard)
	return root.ExecuteContext(w.Context())
}

// commandIn returns the first command in an advice that has the word, or "".
func commandIn(advice, word string) string {
	found := regexp.MustCompile("`sluice ([^`]*" + word + "[^`]*)`").FindStringSubmatch(advice)
	if found == nil {
		return ""
	}
	return found[1]
}

func (w *walk) grow(size int) {
	joining := slices.DeleteFunc(w.IDs(), func(id int32) bool { return !w.Stopped(id) })[:size-len(w.running())]
	w.StartNodes(joining...)
	for _, id := range joining {
		if slices.Contains(w.cordons, id) {
			w.Must(w.run(fmt.Sprint("cluster drain --undo ", id)))
		}
	}
	if w.work == nil {
		w.CreateTopic("orders", 1)
		w.work = w.BeginWork()
	}
}

func (w *walk) drain(ids []int32) {
	drain := "cluster drain " + strings.Trim(fmt.Sprint(ids), "[]")
	remaining := slices.DeleteFunc(w.running(), func(id int32) bool { return slices.Contains(ids, id) })
	for err := w.run(drain); err != nil; err = w.run(drain) {
		w.Contains(err, "reassign start --replicas")
		topic, _, _ := strings.Cut(err.Error(), " ")
		w.Must(w.run(fmt.Sprintf("cluster reassign start %s --replicas %d", topic, len(remaining))))
		w.Must(w.run("cluster reassign wait"))
	}
	w.cordons = append(w.cordons, ids...)
	for _, id := range ids {
		w.StopNode(id)
		w.Converge()
		w.Must(w.run(fmt.Sprint("cluster unregister ", id)))
	}
}

func (w *walk) stopAndRepair(ids []int32) {
	for _, id := range ids {
		w.StopNode(id)
	}
	w.Pass(time.Second)
	late := fmt.Sprint("late", len(w.written))
	w.Must(w.Admin.CreateTopic(w.Context(), 2, -1, nil, late))
	if lost := w.diagnose()["no-leader"]; lost != "" { // the brokers have the only copies
		w.Contains(lost, "start the brokers that have their replicas")
		w.StartNodes(ids...)
		w.drain(ids)
		return
	}
	for range ids {
		w.Must(w.run(commandIn(w.diagnose()["broker-fenced"], "unregister")))
	}
	w.Pass(10 * time.Second)
	w.Equal(w.tryAll(), "map[]") // before any further repair
	w.write(late)
	if w.random.IntN(4) == 0 {
		return // the replicas stay assigned, and brokers may return to them
	}
	for range 2 { // the topics that are too wide, and then the others
		if advice := w.diagnose()["out-of-sync"]; advice != "" {
			w.Must(w.run(commandIn(advice, "cluster")))
			w.Must(w.run("cluster reassign wait"))
		}
	}
	w.Equal(w.diagnose()["out-of-sync"], "")
}

// diagnose returns the doctor's findings by code, after comparing them with what clients meet.
func (w *walk) diagnose() map[string]string {
	w.Helper()
	w.Pass(5 * time.Second)
	findings := map[string]string{}
	for _, f := range w.examineAs("").Findings {
		findings[f.Code] = f.Problem + ": " + f.Change
	}
	failures, said := w.tryAll(), findings["under-min-isr"]+findings["no-leader"]
	if stopped := strings.Contains(said, "stops consumer groups"); stopped != (failures["commit"] != nil) {
		w.Fatalf("a commit gets %v, but the doctor says: %v", failures["commit"], findings)
	}
	if strings.Contains(said, "stops transactions") && failures["transact"] == nil || (said == "") && len(failures) > 0 {
		w.Fatalf("the failures are %v, but the doctor says: %v", failures, findings)
	}
	return findings
}

func (w *walk) tryAll() map[string]error {
	return w.try(map[string]func(site, context.Context) error{"commit": site.commitOffset, "transact": site.transact, "work": site.workOnJob})
}

func (w *walk) write(topic string) {
	w.Helper()
	ctx, cancel := context.WithTimeout(w.Context(), time.Minute)
	defer cancel()
	w.Must(w.clientUntil(ctx).ProduceSync(ctx, &kgo.Record{Topic: topic}).FirstErr())
	w.written[topic]++
}

// check requires the table's replicas for new and internal topics, every acknowledged record, and new work.
func (w *walk) check(size int) {
	w.Log("checking", w.running())
	fresh := fmt.Sprint("fresh", len(w.written))
	w.Pass(time.Minute)
	w.CreateTopic(fresh, 2)
	w.Equal(w.tryAll(), "map[]")
	for _, name := range []string{fresh, owntopic.Offsets, owntopic.Transactions, owntopic.ShareState} {
		topics, err := w.Admin.ListTopicsWithInternal(w.Context(), name)
		w.Must(err)
		configs, err := w.Admin.DescribeTopicConfigs(w.Context(), name)
		w.Must(err)
		for _, c := range configs[0].Configs {
			if p := topics[name].Partitions[0]; c.Key == "min.insync.replicas" {
				w.Equal(fmt.Sprint(name, ": ", c.MaybeValue(), " of ", len(p.ISR), len(p.Replicas) == len(p.ISR)), name+": "+protectionOf[size]+" true")
			}
		}
	}
	w.write(fresh)
	for _, topic := range slices.Sorted(maps.Keys(w.written)) {
		w.write(topic)
		w.Equal(fmt.Sprint(topic, " ", len(w.CommittedRecords(topic))), fmt.Sprint(topic, " ", w.written[topic]))
	}
	w.Audit(w.work)
	if size > 1 { // one fault stops neither a new topic nor the groups
		id := w.pick(1)[0]
		w.StopNode(id)
		w.write(fresh)
		w.Equal(w.tryAll()["commit"], "<nil>")
		w.StartNodes(id)
		w.Pass(time.Minute)
	}
}

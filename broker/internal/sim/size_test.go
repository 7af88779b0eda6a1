package sim

import (
	"flag"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/replication/metadata"
)

var brokersFlag = flag.String("brokers", "10", "cluster sizes of TestClusterSize, comma separated")

// leadersPerBroker keeps the topic of 100 brokers within the record limit of one CreateTopics.
const leadersPerBroker = 90

// controllerWork counts what the controllers served and committed.
type controllerWork struct {
	requests, responseBytes, alterPartitions int
	records                                  int64
}

// measure counts the controllers' work until done, or for one heartbeat interval if done is nil.
func (w *world) measure(t *testing.T, done func() bool) (work controllerWork) {
	t.Helper()
	w.links.observe = func(by listenerKind, request kmsg.Request, responseBytes int) {
		if by == viaController {
			work.requests++
			work.responseBytes += responseBytes
		}
		if request.Key() == int16(kmsg.AlterPartition) {
			work.alterPartitions++
		}
	}
	offset, deadlineMs := w.metadata().Offset(), w.nowMs+10*sessionTimeoutMs
	if done == nil {
		w.run(w.nowMs+heartbeatMs, nil)
	}
	for done != nil && !done() {
		w.run(w.nowMs+5, nil)
		if w.nowMs > deadlineMs {
			t.Fatal("the cluster does not settle")
		}
	}
	work.records = w.metadata().Offset() - offset
	return work
}

func (w *world) fullyReplicated() bool {
	topic, _ := w.metadata().Topic(topicName)
	return !slices.ContainsFunc(topic.Partitions, func(p metadata.Partition) bool { return len(p.ISR) < w.replicas })
}

// TestClusterSize prints the controller's traffic at each size. The metadata records of a failover must
// follow the failed broker's replicas, and the idle requests the number of nodes.
func TestClusterSize(t *testing.T) {
	t.Log("| brokers | event | requests | AlterPartition | KiB sent | metadata records |")
	for size := range strings.SplitSeq(*brokersFlag, ",") {
		brokers, err := strconv.Atoi(size)
		if err != nil || brokers < 3 || brokers > 100 {
			t.Fatalf("-brokers: %q is not a number from 3 to 100", size)
		}
		w := quietWorld(1, scenario{brokers: brokers, controllers: 3, apart: true, partitions: brokers * leadersPerBroker, measured: true})
		report := func(event string, maxRecords int64, done func() bool) controllerWork {
			work := w.measure(t, done)
			t.Logf("| %d | %s | %d | %d | %d | %d |", brokers, event, work.requests, work.alterPartitions, work.responseBytes>>10, work.records)
			if work.records == 0 || work.records > maxRecords {
				t.Errorf("%s: %d metadata records, want 1 to %d", event, work.records, maxRecords)
			}
			return work
		}
		if idle := report("idle heartbeat interval", 5, nil); idle.requests > 12*len(w.nodes) {
			t.Errorf("%d idle nodes send %d requests in a heartbeat interval", len(w.nodes), idle.requests)
		}

		killed := w.nodes[0]
		killed.crash(false)
		w.resetConnections(killed)
		report("broker killed", 4*leadersPerBroker, func() bool { return w.fencedEverywhere(killed) })
		killed.start()
		report("broker rejoins all ISRs", 4*leadersPerBroker, w.fullyReplicated)

		w.run(w.nowMs+heartbeatMs, nil)
		killed, epoch := w.activeController()
		killed.crash(false)
		w.resetConnections(killed)
		offset := killed.controller.Image().Offset()
		report("active controller killed", 10, func() bool {
			return !slices.ContainsFunc(w.nodes, func(n *node) bool {
				_, known, _ := n.controller.Leader()
				return n.up && (known == epoch || n.controller.Image().Offset() <= offset)
			})
		})
	}
}

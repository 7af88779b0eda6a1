package cluster

import (
	"fmt"
	"io"
	"io/fs"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"sluice/addon/bucket/objstore"
	"sluice/compat-tests/sluicetest"
)

const (
	// settled is when retention, expiry and compaction have begun to balance the load.
	settled = 2*mixedRetention + time.Minute
	// copiesSettled is the same for the backup's copies of compacted topics, which stay for 15 minutes.
	copiesSettled = 15*time.Minute + settled
	// memorySettled is the same for the console's history, which covers an hour.
	memorySettled = time.Hour + settled
	// minSamples is the fewest that have a meaningful median in each third.
	minSamples = 15

	kib, mib = 1 << 10, 1 << 20
)

// series is the history of something that must reach a plateau.
type series struct {
	slack  float64 // by how much the plateau may seem to rise
	values []float64
}

// growth compares the medians of the first and the last third, which ignore the teeth of garbage
// collection and retention, and the spikes and dips around a fault.
func (s series) growth() (early, late float64, grows bool) {
	median := func(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }
	third := len(s.values) / 3
	early, late = median(s.values[:third]), median(s.values[len(s.values)-third:])
	return early, late, late > early+s.slack
}

func TestGrowth(t *testing.T) {
	const samples, slack = 600, 30
	random := rand.New(rand.NewPCG(1, 0))
	teeth := func(i int) int { return i % 20 * 10 }
	for _, test := range []struct {
		name  string
		at    func(i int) int
		grows bool
	}{
		{"flat", func(int) int { return 100 }, false},
		{"noise", func(int) int { return 100 + random.IntN(100) }, false},
		{"teeth", teeth, false},
		{"falling", func(i int) int { return 1000 - i }, false},
		{"a late plateau", func(i int) int { return min(10*i, 500) }, false},
		{"a dip at the start", func(i int) int { return min(i/50, 1) * 1000 }, false},
		{"a spike at the end", func(i int) int { return i / 550 * 1000 }, false},
		{"one in ten samples leaks", func(i int) int { return i / 10 }, true},
		{"a leak under teeth", func(i int) int { return teeth(i) + i/10 }, true},
		{"a leak under noise", func(i int) int { return random.IntN(100) + i/5 }, true},
		{"a leak at each fault", func(i int) int { return i / 100 * 20 }, true},
		{"a leak that begins late", func(i int) int { return max(0, i-400) }, true},
	} {
		s := series{slack: slack}
		for i := range samples {
			s.values = append(s.values, float64(test.at(i)))
		}
		if early, late, grows := s.growth(); grows != test.grows {
			t.Errorf("%s: from %v to %v, grows = %t", test.name, early, late, grows)
		}
	}
}

// gauges samples the nodes, their disks and the bucket.
type gauges struct {
	*mixed
	began  time.Time
	store  objstore.Store
	series map[string]*series
	pids   map[int]int // by node, of the process whose metrics the series hold
}

func newGauges(m *mixed) *gauges {
	return &gauges{
		mixed: m, began: time.Now(), store: sluicetest.OpenStore(m.t, m.bucket),
		series: map[string]*series{}, pids: map[int]int{},
	}
}

func (g *gauges) add(name string, value, slack float64) {
	if g.series[name] == nil {
		g.series[name] = &series{slack: slack}
	}
	g.series[name].values = append(g.series[name].values, value)
}

// sample reads the processes of the given nodes, which must not restart, and the disks of all.
func (g *gauges) sample(longLived ...int) {
	if time.Since(g.began) < settled {
		return
	}
	objects := g.countObjects()
	g.add("bucket: objects of segments", objects["segments"], 60)
	g.add("bucket: other objects", objects["other"], 15)
	if time.Since(g.began) > copiesSettled {
		g.add("bucket: objects of copies", objects["copies"], 60)
	}
	for _, node := range longLived {
		g.sampleProcess(node)
	}
	for node := range g.Nodes {
		g.sampleDisk(node)
	}
}

func (g *gauges) countObjects() map[string]float64 {
	counts := map[string]float64{}
	for o, err := range g.store.List(g.t.Context(), "") {
		g.must(err)
		switch {
		case strings.Contains(o.Key, "/compacted/"):
			counts["copies"]++
		case strings.HasPrefix(o.Key, "sluice-"):
			counts["other"]++
		default:
			counts["segments"]++
		}
	}
	return counts
}

var metricSlack = map[string]float64{
	"go_goroutines":                 20,
	"process_open_fds":              40,
	"go_memstats_heap_alloc_bytes":  8 * mib,
	"process_resident_memory_bytes": 24 * mib,
}

func (g *gauges) sampleProcess(node int) {
	p := g.Nodes[node]
	if pid, known := g.pids[node]; known && pid != p.PID() {
		g.t.Fatalf("node %d has restarted, which would hide a leak", node+1)
	}
	g.pids[node] = p.PID()
	response, err := http.Get("http://" + p.Admin + "/metrics")
	g.must(err)
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	g.must(err)
	found, labelled := 0, 0
	for line := range strings.Lines(string(body)) {
		name, text, _ := strings.Cut(strings.TrimSpace(line), " ")
		if value, err := strconv.ParseFloat(text, 64); err == nil && metricSlack[name] > 0 {
			g.addMetric(node, name, value)
			found++
		}
		if strings.Contains(name, "topic=") || strings.Contains(name, "group=") || strings.Contains(name, "mirror=") {
			labelled++
		}
	}
	if found != len(metricSlack) {
		g.t.Fatalf("node %d lacks one of the metrics %v", node+1, slices.Sorted(maps.Keys(metricSlack)))
	}
	g.add(fmt.Sprintf("node %d: metrics of topics, groups and mirrors", node+1), float64(labelled), 100)
}

// addMetric puts memory samples from before memorySettled in a separate series, with twice the slack.
func (g *gauges) addMetric(node int, name string, value float64) {
	slack := metricSlack[name]
	if strings.HasSuffix(name, "_bytes") && time.Since(g.began) < memorySettled {
		name += " in the first hour"
		slack *= 2
	}
	g.add(fmt.Sprintf("node %d: %s", node+1, name), value, slack)
}

// byteSlack has the topics whose size is judged alone, so that the larger ones do not hide them.
var byteSlack = map[string]float64{
	"__cluster_metadata": 96 * kib, "__consumer_offsets": 128 * kib, "__transaction_state": 64 * kib, "__share_group_state": 64 * kib,
	"__remote_log_metadata": 64 * kib, "__sluice_state": 16 * kib, "_schemas": 16 * kib,
	"table": 32 * kib, "metadata snapshot": 4 * kib, "other logs": 256 * kib,
}

func (g *gauges) sampleDisk(node int) {
	bytes, files := map[string]float64{}, 0.0
	// Files come and go during the walk, so it skips those that it cannot read.
	_ = fs.WalkDir(os.DirFS(g.Nodes[node].DataDir), ".", func(path string, entry fs.DirEntry, err error) error {
		topic := filepath.Dir(path)[:max(0, strings.LastIndex(filepath.Dir(path), "-"))]
		// A node keeps the directories of the topics that were deleted while it was down.
		if err != nil || strings.HasSuffix(path, "-stray") {
			return fs.SkipDir
		}
		files++
		if info, err := entry.Info(); err == nil && filepath.Ext(path) == ".checkpoint" {
			bytes["metadata snapshot"] = float64(info.Size()) // The newest comes last.
		} else if err == nil && filepath.Ext(path) == ".log" {
			if byteSlack[topic] == 0 {
				topic = "other logs"
			}
			bytes[topic] += float64(info.Size())
		}
		return nil
	})
	for name, slack := range byteSlack {
		g.add(fmt.Sprintf("node %d: bytes of %s", node+1, name), bytes[name], slack)
	}
	g.add(fmt.Sprintf("node %d: files", node+1), files, 60)
}

func (g *gauges) judge() {
	for _, name := range slices.Sorted(maps.Keys(g.series)) {
		s := g.series[name]
		if len(s.values) < minSamples {
			g.t.Errorf("%s has only %d samples: run for longer", name, len(s.values))
			continue
		}
		early, late, grows := s.growth()
		g.t.Logf("%s: %.0f, then %.0f", name, early, late)
		if grows {
			g.t.Errorf("%s grew by more than %.0f: %.0f", name, s.slack, s.values)
		}
	}
	if len(g.series) == 0 {
		g.t.Errorf("nothing is sampled in the first %v: run for longer", settled)
	}
	if time.Since(g.began) < copiesSettled {
		g.t.Logf("the backup's copies are judged only after %v", copiesSettled)
	}
}

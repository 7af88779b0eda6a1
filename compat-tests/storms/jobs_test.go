package storms

// The benchmark of an operator's long jobs, on Apache Kafka and on Sluice: its measurements and its table.

import (
	"flag"
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice/compat-tests/sluicetest"
)

var (
	scale     = flag.Float64("scale", 1, "multiplies the size of each job")
	rounds    = flag.Int("rounds", 3, "how often each job runs, except compaction")
	useCgroup = flag.Bool("cgroup", true, "limit Sluice with a cgroup, which also limits its page cache, instead of GOMEMLIMIT")
	release   = flag.String("release", "", "the binary of the last release; its figures are logged, and not in the table")
)

var brokers = []string{"kafka", "release", "sluice"}

func scaled(n int) int { return int(float64(n) * *scale) }

func BenchmarkJobs(b *testing.B) {
	var table jobTable
	for _, job := range []struct {
		name string
		tls  bool
		run  func(*jobCluster)
	}{
		{"copy-large", false, func(c *jobCluster) { c.copyReplicas(historyKB, largeBatchKB) }},
		{"copy-small", false, func(c *jobCluster) { c.copyReplicas(historyKB/2, 1) }},
		{"copy-large-tls", true, func(c *jobCluster) { c.copyReplicas(historyKB, largeBatchKB) }},
		{"copy-small-tls", true, func(c *jobCluster) { c.copyReplicas(historyKB/2, 1) }},
		{"return", false, (*jobCluster).returnAfterKill},
		{"read", false, (*jobCluster).readHistory},
		{"read-tls", true, (*jobCluster).readHistory},
		{"compact", false, (*jobCluster).compact},
		{"update", false, (*jobCluster).keepCompacted},
		{"load", false, (*jobCluster).loadCoordinators},
	} {
		b.Run(job.name, func(b *testing.B) {
			for _, broker := range brokers {
				b.Run(broker, func(b *testing.B) { job.run(startJobCluster(b, broker, job.tls, &table)) })
			}
		})
	}
	if len(table) == 0 {
		b.Fatal("no job has run")
	}
	table.print()
}

// The figures of a sample, in the order of the table's columns.
const (
	seconds = iota
	diskSeconds
	cpuSeconds
	residentMiB
	writtenMB
	delayMs
	figures
)

var headings = [figures]string{"time, s", "disk alone, s", "CPU, s", "memory, MiB", "written, MB", "producer's delay, ms"}

// A sample is one round of a job on one broker.
type sample struct {
	job, broker string
	figures     [figures]float64
}

// measure runs work beside a quiet producer, and adds a sample to the table. disk, unless it is nil,
// then makes the job's reads and writes without a broker, and returns their time.
func (c *jobCluster) measure(job string, work func(), disk func() time.Duration) {
	if c.tls != nil {
		job += ", TLS"
	}
	var f [figures]float64
	stopProducer := startNeighbour(c, producerVariable, c.nodes[0].Bootstrap())
	for _, node := range c.nodes {
		if node.Running() {
			const resetPeak = "5"
			must(c, os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", node.PID()), []byte(resetPeak), 0o600))
			f[cpuSeconds] -= sluicetest.CPUSeconds(c, node.PID())
			f[writtenMB] -= float64(procField(c, node.PID(), "io", "write_bytes")) / 1e6
		}
	}
	began := time.Now()
	work()
	f[seconds] = time.Since(began).Seconds()
	for _, node := range c.nodes {
		f[cpuSeconds] += sluicetest.CPUSeconds(c, node.PID())
		f[writtenMB] += float64(procField(c, node.PID(), "io", "write_bytes")) / 1e6
		f[residentMiB] = max(f[residentMiB], float64(procField(c, node.PID(), "status", "VmHWM")>>10))
	}
	delay, err := time.ParseDuration(stopProducer())
	must(c, err)
	f[delayMs] = float64(delay.Milliseconds())
	if disk != nil {
		// In a virtual machine, the first use of free memory can take ten times as long as the disk.
		f[diskSeconds] = min(disk(), disk()).Seconds()
	}
	c.Logf("%s: %.3f", job, f)
	*c.table = append(*c.table, sample{job, c.broker, f})
	if c.broker == "sluice" && f[residentMiB] > containerMiB {
		c.Errorf("a node has used %v MiB", f[residentMiB])
	}
}

type jobTable []sample

// print writes the table in Markdown. A cell has the median of each broker.
func (t jobTable) print() {
	fmt.Printf("\n| Kafka / Sluice | %s |\n|---|%s\n", strings.Join(headings[:], " | "), strings.Repeat("---|", figures))
	printed := map[string]bool{}
	for _, s := range t {
		if printed[s.job] {
			continue
		}
		printed[s.job] = true
		fmt.Printf("| %s |", s.job)
		for figure := range figures {
			fmt.Printf(" %s |", t.cell(s.job, figure))
		}
		fmt.Println()
	}
}

func (t jobTable) cell(job string, figure int) string {
	values := map[string][]float64{}
	for _, s := range t {
		if s.job == job {
			values[s.broker] = append(values[s.broker], s.figures[figure])
		}
	}
	both := slices.Concat(values["kafka"], values["sluice"])
	switch {
	case len(both) == 0:
		return ""
	case figure == diskSeconds && slices.Max(both) == 0, figure == writtenMB && slices.Max(both) < 10:
		return ""
	case figure == diskSeconds:
		return median(both, figure)
	}
	return median(values["kafka"], figure) + " / " + median(values["sluice"], figure)
}

func median(values []float64, figure int) string {
	if len(values) == 0 {
		return "–"
	}
	value := slices.Sorted(slices.Values(values))[len(values)/2]
	whole := int(value + 0.5)
	switch {
	case whole >= 1000:
		return fmt.Sprintf("%d,%03d", whole/1000, whole%1000)
	case value >= 10 || figure >= residentMiB:
		return fmt.Sprint(whole)
	case value >= 1:
		return fmt.Sprintf("%.1f", value)
	}
	return fmt.Sprintf("%.2f", value)
}

// Package monitoring tests examples/monitoring with promtool, and with Prometheus scraping a cluster.
package monitoring

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/compat-tests/sluicetest"
)

const examples = "../../examples/monitoring/"

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, name string) string {
	t.Helper()
	text, err := os.ReadFile(name)
	must(t, err)
	return string(text)
}

func TestAlertRules(t *testing.T) {
	const tests = "testdata/alerts_test.yml"
	for _, args := range [][]string{{"check", "config", examples + "prometheus.yml"}, {"test", "rules", tests}} {
		if out, err := exec.CommandContext(t.Context(), "promtool", args...).CombinedOutput(); err != nil {
			t.Errorf("promtool %v: %v\n%s", args, err, out)
		}
	}
	for _, alert := range regexp.MustCompile(`alert: (\w+)`).FindAllStringSubmatch(read(t, examples+"alerts.yml"), -1) {
		if !strings.Contains(read(t, tests), alert[1]) {
			t.Errorf("%s has no test", alert[1])
		}
	}
}

func TestPrometheusScrapesACluster(t *testing.T) {
	hosts := sluicetest.LoopbackHosts(t, 3)
	hosts[0].Roles, hosts[1].Roles, hosts[2].Roles = "controller", "broker", "broker"
	cluster := sluicetest.NewCluster(t, sluicetest.Layout{Hosts: hosts, Properties: []string{
		"offsets.topic.replication.factor=2", "share.coordinator.state.topic.replication.factor=2",
		"offsets.topic.num.partitions=2", "share.coordinator.state.topic.num.partitions=2",
		"default.replication.factor=1",            // so that the loss of a broker takes partitions offline
		"share.coordinator.state.topic.min.isr=2", // and leaves others below their minimum
		// Some alerts use metrics that exist only for a tiered topic.
		"sluice.tiered.storage=file://" + t.TempDir(),
		"rlmm.config.remote.log.metadata.topic.replication.factor=2", "rlmm.config.remote.log.metadata.topic.num.partitions=2",
	}})
	cluster.Launch()
	cluster.WaitReady()
	awaitData := startPrometheus(t, cluster)
	startTraffic(t, cluster)
	startStalledGroup(t, cluster)
	startFailedMirror(t, cluster.Nodes[1].Address)

	var dashboard struct {
		Panels []struct{ Targets []struct{ Expr string } }
	}
	must(t, json.Unmarshal([]byte(read(t, examples+"dashboard.json")), &dashboard))
	if len(dashboard.Panels) == 0 {
		t.Fatal("the dashboard has no panels")
	}
	variables := strings.NewReplacer("$cluster", "main", "$__rate_interval", "1m")
	for _, panel := range dashboard.Panels {
		for _, target := range panel.Targets {
			awaitData("(" + variables.Replace(target.Expr) + ") >= 0") // the comparison drops NaN
		}
	}
	awaitData("sum(sluice_ready) == 3")
	awaitData("count(sluice_metadata_dir_free_bytes > 0) == 3") // the controller has no log directory metrics
	awaitData(`absent(ALERTS{severity="critical"})`)
	for _, metric := range regexp.MustCompile(`sluice_\w+`).FindAllString(read(t, examples+"alerts.yml"), -1) {
		awaitData(metric)
	}
	awaitData(`sluice_group_stalled_partitions{group="stalled"} and on() absent(sluice_group_stalled_partitions{group="readers"})`)

	cluster.Nodes[2].Kill()
	for _, alert := range []string{"SluiceNodeDown", "SluiceOfflinePartitions", "SluiceUnderReplicated", "SluiceUnderMinISR"} {
		awaitData(fmt.Sprintf("ALERTS{alertname=%q}", alert))
	}
	cluster.Nodes[0].Kill()
	awaitData(`ALERTS{alertname="SluiceNoActiveController"}`)
}

// startFailedMirror gives the metrics of mirrors, and of their failures, a series.
func startFailedMirror(t *testing.T, address string) {
	source := sluicetest.Start(t).Address
	for _, args := range [][]string{
		{"topic", "create", "mirrored", "-b", source},
		{"mirror", "create", "m", "--from", source, "--topics", "mirrored", "-b", address},
		{"topic", "delete", "mirrored", "-b", source},
	} {
		if output, code := sluicetest.Run(t, nil, args...); code != 0 {
			t.Fatal(output)
		}
	}
}

// startStalledGroup starts a member that commits its first record and reads no further.
func startStalledGroup(t *testing.T, cluster *sluicetest.Cluster) {
	t.Helper()
	cl, err := kgo.NewClient(kgo.WithContext(t.Context()), kgo.SeedBrokers(cluster.Bootstrap()...), kgo.ConsumeTopics("orders"),
		kgo.ConsumerGroup("stalled"), kgo.DisableAutoCommit())
	must(t, err)
	t.Cleanup(cl.Close)
	must(t, cl.CommitRecords(t.Context(), cl.PollRecords(t.Context(), 1).Records()...))
}

// startPrometheus runs the example configuration against the cluster. The returned function waits
// until a query has a result.
func startPrometheus(t *testing.T, cluster *sluicetest.Cluster) func(query string) {
	t.Helper()
	rules, err := filepath.Abs(examples + "alerts.yml")
	must(t, err)
	var targets []string
	for _, node := range cluster.Nodes {
		targets = append(targets, `"`+node.Admin+`"`)
	}
	config := strings.NewReplacer("15s", "1s", "alerts.yml", rules).Replace(read(t, examples+"prometheus.yml"))
	config = regexp.MustCompile(`targets: .*`).ReplaceAllString(config, "targets: ["+strings.Join(targets, ",")+"]")
	dir, address := t.TempDir(), sluicetest.FreeAddress(t)
	must(t, os.WriteFile(dir+"/prometheus.yml", []byte(config), 0o600))
	cmd := exec.CommandContext(t.Context(), "prometheus", "--config.file", dir+"/prometheus.yml",
		"--storage.tsdb.path", dir+"/data", "--web.listen-address", address, "--log.level", "warn")
	cmd.Stderr = t.Output()
	must(t, cmd.Start())
	t.Cleanup(func() { _ = cmd.Wait() }) // the end of the test kills it

	return func(query string) {
		t.Helper()
		// A group counts as stalled after five minutes.
		sluicetest.Eventually(t, 7*time.Minute, func(context.Context) error {
			resp, err := http.PostForm("http://"+address+"/api/v1/query", url.Values{"query": {query}})
			if err != nil {
				return err
			}
			defer resp.Body.Close()
			var body struct {
				Error string
				Data  struct{ Result []any }
			}
			if err = json.NewDecoder(resp.Body).Decode(&body); err == nil && len(body.Data.Result) == 0 {
				err = fmt.Errorf("no data for %s %s", query, body.Error)
			}
			return err
		})
	}
}

// startTraffic runs a consumer group and a share group whose members also produce.
func startTraffic(t *testing.T, cluster *sluicetest.Cluster) {
	t.Helper()
	for i, group := range []kgo.Opt{kgo.ConsumerGroup("readers"), kgo.ShareGroup("workers")} {
		cl, err := kgo.NewClient(kgo.WithContext(t.Context()), kgo.SeedBrokers(cluster.Bootstrap()...), kgo.ConsumeTopics("orders"), group)
		must(t, err)
		t.Cleanup(cl.Close)
		if i == 0 {
			_, err = kadm.NewClient(cl).CreateTopic(t.Context(), 2, 1, map[string]*string{"remote.storage.enable": new("true")}, "orders")
			must(t, err)
			// The broker refuses this timestamp, which gives the metric of refusals a series.
			_ = cl.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Timestamp: time.Now().Add(2 * time.Hour)})
		}
		go func() {
			for t.Context().Err() == nil {
				cl.Produce(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("order")}, nil)
				ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
				cl.PollFetches(ctx)
				<-ctx.Done()
				cancel()
			}
		}()
	}
}

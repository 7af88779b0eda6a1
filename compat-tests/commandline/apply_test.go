package commandline

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"sluice/compat-tests/sluicetest"
)

const setupFile = `topics:
  - name: orders
    partitions: 3
    configs: {retention.ms: 3600000, min.cleanable.dirty.ratio: 0.10}
    values: orders.txt
users: [{name: shop, password-env: SHOP_PASSWORD}]
acls: [{user: shop, allow: [produce, consume], topics: [orders], groups: [billing]}]
quotas: [{user: <default>, producer_byte_rate: 10485760}]
brokers: [{name: default, configs: {log.retention.ms: 30d}}, {name: 1, configs: {num.io.threads: 9}}]
groups: [{name: workers, configs: {share.auto.offset.reset: earliest}}]
client-metrics: [{name: all, configs: {interval.ms: 60000}}]
`

// Seeding relies on how a broker treats a producer ID that it has not issued, so Kafka must confirm it.
func TestApply_ToKafka(t *testing.T) {
	const records = 3000
	kafka := sluicetest.StartKafka(t, "../reference/kafka",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users=User:ANONYMOUS")
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return path
	}
	write("orders.txt", strings.Repeat(strings.Repeat("x", 1000)+"\n", records))
	file := write("setup.yaml", setupFile)
	env := []string{"SLUICE_BOOTSTRAP=" + kafka.Bootstrap(), "SHOP_PASSWORD=secret", "SLUICE_SCHEMA_REGISTRY_URL=http://" + sluicetest.FreeAddress(t)}
	sluice := func(args ...string) string {
		output, code := sluicetest.Run(t, env, append(args, "--timeout", "45s")...)
		if code != 0 {
			t.Errorf("sluice %v: %s", args, output)
		}
		return output
	}

	var runs sync.WaitGroup
	for range 3 {
		runs.Go(func() { sluice("apply", file) })
	}
	runs.Wait()
	if got := strings.Count(sluice("consume", "orders", "--from-beginning", "-e"), "x\n"); got != records {
		t.Errorf("%d records, want %d", got, records)
	}
	_, exported, _ := strings.Cut(sluice("export"), "topics:")
	// A listener without SCRAM cannot tell whether the password has changed, so each run sets it.
	if got := sluice("apply", file); !strings.HasPrefix(got, "update user shop: the password") || !strings.HasSuffix(got, "\napplied 1 change\n") {
		t.Errorf("the file again: %s", got)
	}
	got := sluice("apply", write("exported.yaml", fmt.Sprint("topics:", exported)))
	if !strings.Contains(got, "user shop keeps its password") || !strings.HasSuffix(got, "\nnothing to change\n") {
		t.Errorf("the export: %s", got)
	}

	// Kafka's export gives an empty Sluice the same cluster.
	target := sluicetest.Start(t, "--set", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "--set", "super.users=User:ANONYMOUS")
	env = append(env, "PASSWORD_SHOP=secret")
	sluice("apply", filepath.Join(dir, "exported.yaml"), "-b", target.Bootstrap())
	if _, copied, _ := strings.Cut(sluice("export", "-b", target.Bootstrap()), "topics:"); copied != exported || !strings.Contains(copied, "num.io.threads") {
		t.Errorf("Kafka's export:%s\nthat of its copy:%s", exported, copied)
	}

	sluice("group", "reset", "billing", "--topic", "orders", "--to", "-1")
	if output, code := sluicetest.Run(t, env, "wait", "--group", "billing", "--timeout", "5s"); code != 1 || !strings.Contains(output, "has a lag of 3") {
		t.Errorf("exit code %d: %s", code, output)
	}
	sluice("group", "reset", "billing", "--to", "end")
	sluice("wait", "--topic", "orders", "--records", fmt.Sprint(records), "--filter", `.value | startswith("x")`, "--group", "billing")
}

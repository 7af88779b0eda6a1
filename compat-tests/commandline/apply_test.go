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
	for _, path := range []string{file, write("exported.yaml", fmt.Sprint("topics:", exported))} {
		if got := sluice("apply", path); got != "nothing to change\n" {
			t.Errorf("%s again: %s", path, got)
		}
	}
}

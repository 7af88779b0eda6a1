package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sluice/broker"
	"sluice/broker/brokertest"
	"sluice/cmd/sluice/internal/cli/exit"
)

func runRecover(args ...string) (string, int) {
	var out bytes.Buffer
	cmd := newRootCommand()
	cmd.SetArgs(append([]string{"recover"}, args...))
	cmd.SetOut(&out)
	cmd.SetErr(&out)
	if err := cmd.Execute(); err != nil {
		return out.String() + err.Error(), exit.Code(err)
	}
	return out.String(), 0
}

// A development broker has lost its metadata log, and has neither a config file nor a bucket.
func TestRecover_OneBrokerFromItsDataDirectory(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "it's data")
	c := brokertest.StartOnLoopback(t, 1, broker.Config{DataDir: dir})
	c.CreateTopic("orders", 1)
	c.Send("orders", "kept")
	c.Stop()
	c.Must(os.RemoveAll(filepath.Join(dir, "__cluster_metadata-0")))

	out, code := runRecover("--data", dir, "--apply")
	c.Equal(code, "1")
	c.Contains(out, "the configs of these topics, which get an unlimited retention, and any partitions after the last one found: orders")
	c.Contains(out, "Nothing was changed.")
	c.Contains(out, "sluice recover --data '"+strings.ReplaceAll(dir, "'", `'\''`)+"' --apply --accept-loss")
	out, code = runRecover("--data", dir, "--apply", "--accept-loss")
	c.Equal(code, "1")
	c.Contains(out, "1. [you] start node 1")

	c = brokertest.StartOnLoopback(t, 1, broker.Config{DataDir: dir})
	out, code = runRecover("-b", c.Addresses()[0], "--apply")
	c.Equal(code, "0")
	c.Contains(out, "The cluster has recovered.")
	ends, err := c.Admin.ListEndOffsets(c.Context(), "orders")
	c.Must(err)
	c.Equal(ends["orders"][0].Offset, "1")

	out, code = runRecover("--data", dir, "-b", c.Addresses()[0], "-o", "json")
	var outcome struct{ Status string }
	c.Must(json.Unmarshal([]byte(out), &outcome))
	c.Equal([]any{outcome.Status, code}, "[healthy 0]")
}

func TestRecover_FlagsThatDoNotFit(t *testing.T) {
	for _, line := range []string{"--accept-loss", "--report f", "--survivor f", "--data d --report f --apply", "--history --apply", "--at never"} {
		if out, code := runRecover(strings.Fields(line)...); code != exit.Usage {
			t.Errorf("%s exits with %d: %s", line, code, out)
		}
	}
}

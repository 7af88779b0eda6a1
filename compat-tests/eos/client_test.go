package eos

import (
	"context"
	"log"
	"math/rand/v2"
	"os"
	"os/signal"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/compat-tests/eos/txnclient"
)

// A client of the history is a process of its own, so that it can be killed and paused. The one in Go is this test's binary; those in Java and Python
// are started with the same environment: ROLE, BOOTSTRAP, HISTORY (the file to record to), NAME, LAUNCH, SEED, ISOLATION (of
// readers) and the constants of txnclient.

func TestMain(m *testing.M) {
	role := os.Getenv("ROLE")
	if role == "" {
		os.Exit(m.Run())
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	file, err := os.Create(os.Getenv("HISTORY"))
	if err != nil {
		log.Fatal(err)
	}
	number, err := strconv.ParseUint(os.Getenv("SEED"), 10, 64)
	if err != nil {
		log.Fatal(err)
	}
	c := &txnclient.Client{
		Name: os.Getenv("NAME"), Launch: os.Getenv("LAUNCH"), Options: []kgo.Opt{kgo.SeedBrokers(os.Getenv("BOOTSTRAP"))},
		History: file, Random: rand.New(rand.NewPCG(number, 0)),
	}
	switch role {
	case "writer":
		c.Write(ctx)
	case "copier":
		c.Copy(ctx)
	case "reader":
		isolation := kgo.ReadCommitted()
		if os.Getenv("ISOLATION") == "read_uncommitted" {
			isolation = kgo.ReadUncommitted()
		}
		c.Read(ctx, isolation)
	default:
		log.Fatalf("no such role: %s", role)
	}
}

func wait(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// historyFile is where a launch of a client records to.
func historyFile(dir, name string, launch int) string {
	return filepath.Join(dir, strings.ReplaceAll(name, "/", "_")+"."+strconv.Itoa(launch)+".history")
}

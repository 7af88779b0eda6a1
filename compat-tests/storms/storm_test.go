// Package storms drives nodes with little memory to their limits. It checks their peak resident memory,
// and that another application does not notice. It needs Linux.
package storms

import (
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"os"
	"regexp"
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
)

const (
	// containerMiB is the memory that a node must stay within. Nothing enforces it.
	containerMiB = 256
	patience     = 5 * time.Minute
)

// containerEnv gives the Go runtime the part of limitMiB that it would get in a container.
func containerEnv(limitMiB int) []string {
	return []string{fmt.Sprintf("GOMEMLIMIT=%dMiB", limitMiB*4/5)}
}

func startNode(t *testing.T, limitMiB int, args ...string) *sluicetest.Process {
	t.Helper()
	p := sluicetest.New(t, args...)
	p.Env = containerEnv(limitMiB)
	p.Launch()
	p.WaitReady()
	return p
}

func newClient(t testing.TB, address string, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(address))...)
	must(t, err)
	t.Cleanup(client.Close)
	return client
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// createTopics creates t0, t1 and so on.
func createTopics(t testing.TB, p *sluicetest.Process, topics int, partitions int32) (names []string) {
	t.Helper()
	admin := kadm.NewClient(newClient(t, p.Address))
	admin.SetTimeoutMillis(int32(patience.Milliseconds()))
	for i := range topics {
		names = append(names, "t"+strconv.Itoa(i))
		_, err := admin.CreateTopic(t.Context(), partitions, 1, nil, names[i])
		must(t, err)
	}
	return names
}

func peakMiB(t *testing.T, p *sluicetest.Process) int {
	t.Helper()
	return statusMiB(t, p, "VmHWM")
}

func statusMiB(t *testing.T, p *sluicetest.Process, field string) int {
	t.Helper()
	return procField(t, p.PID(), "status", field) >> 10
}

// procField returns a number from one of a process's files in /proc.
func procField(t testing.TB, pid int, file, field string) int {
	t.Helper()
	text, err := os.ReadFile(fmt.Sprintf("/proc/%d/%s", pid, file))
	must(t, err)
	value, err := strconv.Atoi(string(regexp.MustCompile(field + `:\s*(\d+)`).FindSubmatch(text)[1]))
	must(t, err)
	return value
}

// storm runs clients at once, beside a producer that was running before. Each client must succeed, and
// the node must stay within limitMiB.
func storm(t *testing.T, p *sluicetest.Process, limitMiB, clients int, client func() error) {
	t.Helper()
	stopProducer := startNeighbour(t, producerVariable, p.Address)
	before, began := peakMiB(t, p), time.Now()
	failures := make(chan error, clients)
	var all sync.WaitGroup
	for range clients {
		all.Go(func() {
			if err := client(); err != nil {
				failures <- err
			}
		})
	}
	all.Wait()
	peak := peakMiB(t, p)
	t.Logf("%d clients in %v: the peak went from %d to %d MiB; the running producer waited up to %v",
		clients, time.Since(began).Round(time.Millisecond), before, peak, stopProducer())
	if failed := len(failures); failed > 0 {
		t.Errorf("%d clients failed, the first with: %v", failed, <-failures)
	}
	if peak > limitMiB {
		t.Errorf("the peak exceeds the limit of %d MiB", limitMiB)
	}
}

func dial(address string) (net.Conn, error) {
	conn, err := net.DialTimeout("tcp", address, patience)
	if err != nil {
		return nil, err
	}
	return conn, conn.SetDeadline(time.Now().Add(patience))
}

func frameOf(request kmsg.Request) []byte {
	return kmsg.NewRequestFormatter(kmsg.FormatterClientID("storm")).AppendRequest(nil, request, 1)
}

// exchange sends a frame and copies the response, without its correlation ID, to body.
func exchange(conn net.Conn, frame []byte, body io.Writer) error {
	if _, err := conn.Write(frame); err != nil {
		return err
	}
	var head [8]byte
	if _, err := io.ReadFull(conn, head[:]); err != nil {
		return err
	}
	_, err := io.CopyN(body, conn, int64(binary.BigEndian.Uint32(head[:]))-4)
	return err
}

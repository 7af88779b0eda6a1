package main

import (
	"cmp"
	"context"
	"encoding/binary"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// runStalled compares a producer's latency without and with connections that stop mid-request.
func runStalled(ctx context.Context, args []string) error {
	var c common
	t := topicFlags{rf: 1, partitions: 1}
	fs := newFlags("stalled", &c)
	count := fs.Int("count", 2000, "stalled connections")
	announce := fs.Uint("announce", 1<<20, "request size that each announces")
	send := fs.Int("send", 300_000, "bytes that each sends before it stalls")
	listener := fs.String("listener", "", "address for the stalled connections, such as a SASL listener (default: the bootstrap address)")
	size := fs.Int("size", 16_000, "the producer's record size")
	duration := fs.Duration("duration", 10*time.Second, "time of each of the two phases")
	_ = fs.Parse(args) // exits on error
	broker, err := parsePids(c.pids)
	if err != nil {
		return err
	}
	remove, err := t.create(ctx, &c)
	if err != nil {
		return err
	}
	defer remove()
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.seeds()...), kgo.DefaultProduceTopic(t.name),
		kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		return err
	}
	defer cl.Close()

	var alone, stalled Hist
	if err := timeProduces(ctx, cl, *size, *duration, &alone); err != nil {
		return err
	}
	rss := broker.rssMiB()
	part := append(binary.BigEndian.AppendUint32(nil, uint32(*announce)), make([]byte, *send)...)
	for range *count {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", cmp.Or(*listener, c.seeds()[0]))
		if err != nil {
			return err
		}
		defer conn.Close()
		_ = conn.(*net.TCPConn).SetWriteBuffer(32 << 10) // or loopback would exhaust the kernel's TCP memory
		go func() { _, _ = conn.Write(part) }()          // fails if the broker sheds the connection
	}
	if err := timeProduces(ctx, cl, *size, *duration, &stalled); err != nil {
		return err
	}
	res := newResult("stalled", &c, map[string]any{"count": *count, "announce": *announce, "send": *send})
	res.latency("alone", &alone)
	res.latency("stalled", &stalled)
	res.lower("p99_ratio", float64(stalled.Quantile(0.99))/float64(alone.Quantile(0.99)), "x")
	if len(broker) > 0 {
		res.lower("peak_rss_growth", broker.memory("VmHWM")-rss, "MiB")
	}
	return res.emit(c.json)
}

// timeProduces sends one record at a time. The maximum shows a pause that the percentiles hide.
func timeProduces(ctx context.Context, cl *kgo.Client, size int, duration time.Duration, h *Hist) error {
	value := make([]byte, size)
	for end := time.Now().Add(duration); time.Now().Before(end); time.Sleep(time.Millisecond) {
		start := time.Now()
		if err := cl.ProduceSync(ctx, &kgo.Record{Value: value}).FirstErr(); err != nil {
			return err
		}
		h.Add(time.Since(start))
	}
	return nil
}

package main

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"time"
)

// The floor of the mix is what its batches cost without a broker. Three processes send only the TLS
// messages, and make only the file writes, that a batch needs for three replicas and two consumers.
// Every message is either a batch, which begins with its partition, or a short reply.

const (
	floorNodes      = 3
	floorConsumers  = 2
	floorPartitions = 2000
	floorBatchBytes = 1200 // a batch of the mix after compression
	floorReplyBytes = 100  // an acknowledgement, or the next Fetch request
)

func runFloor(ctx context.Context, args []string) error {
	var c common
	fs := newFlags("floor", &c)
	rate := fs.Float64("rate", 500, "batches a second")
	seconds := fs.Float64("seconds", 30, "length of the measurement")
	keystore := fs.String("keystore", "", "PEM file with a key and its self-signed certificate for 127.0.0.1")
	if err := fs.Parse(args); err != nil {
		return err
	}
	config, err := floorTLS(*keystore)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp("", "perf-floor-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()

	var listeners []*net.TCPListener // of the nodes, and then of the consumers
	var addresses []string
	for range floorNodes + 1 {
		l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
		if err != nil {
			return err
		}
		defer func() { _ = l.Close() }()
		listeners = append(listeners, l)
		addresses = append(addresses, l.Addr().String())
	}
	consumers := &floorNode{config: config}
	go func() { _ = consumers.serve(listeners[floorNodes]) }() // a node fails if a consumer does

	var producers []net.Conn
	for n := range floorNodes {
		node, err := startFloorNode(ctx, listeners[n], "-keystore", *keystore, "-dir", dir, "-consumers", addresses[floorNodes],
			"-followers", addresses[(n+1)%floorNodes]+","+addresses[(n+2)%floorNodes])
		if err != nil {
			return err
		}
		defer func() {
			_ = node.Process.Kill()
			_ = node.Wait()
		}()
		c.pids += fmt.Sprint(node.Process.Pid, ",")
		conn, err := dialFloor(addresses[n], config, asProducer)
		if err != nil {
			return err
		}
		producers = append(producers, conn)
	}

	if err := produceFloor(ctx, producers, floorPartitions, *rate, new(Hist)); err != nil {
		return fmt.Errorf("warm up: %w", err)
	}
	meter, err := startCost(c.pids, false)
	if err != nil {
		return err
	}
	var acks Hist
	if err := produceFloor(ctx, producers, int64(*rate**seconds), *rate, &acks); err != nil {
		return err
	}
	res := newResult("floor", &c, map[string]any{"rate": *rate, "seconds": *seconds})
	res.latency("ack", &acks)
	if err := meter.report(res, 0); err != nil {
		return err
	}
	return res.emit(c.json)
}

// produceFloor sends batches to the nodes in turn.
func produceFloor(ctx context.Context, nodes []net.Conn, batches int64, rate float64, acks *Hist) error {
	batch, reply := make([]byte, floorBatchBytes), make([]byte, floorReplyBytes)
	return openLoop(ctx, batches, rate, func(due time.Time, n int64, done func(error)) {
		binary.BigEndian.PutUint32(batch, uint32(n%floorPartitions))
		leader := nodes[n%floorPartitions%floorNodes:][:1]
		err := errors.Join(writeAll(leader, batch), readAll(leader, reply))
		acks.Add(time.Since(due))
		done(err)
	})
}

func startFloorNode(ctx context.Context, l *net.TCPListener, args ...string) (*exec.Cmd, error) {
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	socket, err := l.File()
	if err != nil {
		return nil, err
	}
	node := exec.CommandContext(ctx, self, append([]string{"floor-node"}, args...)...)
	node.Stdin = socket
	node.Stderr = os.Stderr
	// Only the node keeps the listener, so that nothing waits for one that has failed.
	return node, errors.Join(node.Start(), socket.Close(), l.Close())
}

func floorTLS(keystore string) (*tls.Config, error) {
	pair, err := tls.LoadX509KeyPair(keystore, keystore)
	if err != nil {
		return nil, fmt.Errorf("-keystore: %w", err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(pair.Leaf)
	return &tls.Config{Certificates: []tls.Certificate{pair}, RootCAs: roots, DynamicRecordSizingDisabled: true}, nil
}

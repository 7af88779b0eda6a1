package main

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// The first byte on a connection says who sends the batches.
const (
	asProducer = iota
	asLeader
)

// A floorNode stores and forwards the batches of `perf floor`. One without files is a consumer.
type floorNode struct {
	config    *tls.Config
	files     []*os.File // by partition
	followers []string
	consumers string
}

// runFloorNode serves the listener that is its standard input.
func runFloorNode(_ context.Context, args []string) error {
	fs := flag.NewFlagSet("floor-node", flag.ExitOnError)
	keystore := fs.String("keystore", "", "as for floor")
	parent := fs.String("dir", "", "where to make a directory for the partitions")
	followers := fs.String("followers", "", "addresses of the other nodes, comma separated")
	consumers := fs.String("consumers", "", "address of the consumers")
	if err := fs.Parse(args); err != nil {
		return err
	}
	config, err := floorTLS(*keystore)
	if err != nil {
		return err
	}
	dir, err := os.MkdirTemp(*parent, "node-")
	if err != nil {
		return err
	}
	n := &floorNode{config: config, followers: strings.Split(*followers, ","), consumers: *consumers}
	for partition := range floorPartitions {
		file, err := os.Create(filepath.Join(dir, strconv.Itoa(partition)))
		if err != nil {
			return err
		}
		n.files = append(n.files, file)
	}
	l, err := net.FileListener(os.Stdin)
	if err != nil {
		return err
	}
	return n.serve(l)
}

func (n *floorNode) serve(l net.Listener) error {
	for {
		conn, err := l.Accept()
		if err != nil {
			return err
		}
		go func() {
			if err := n.receive(tls.Server(conn, n.config)); !errors.Is(err, io.EOF) {
				fmt.Fprintln(os.Stderr, "perf floor:", err)
			}
			_ = conn.Close()
		}()
	}
}

// receive stores and acknowledges a connection's batches. It also forwards those of a producer.
func (n *floorNode) receive(conn net.Conn) error {
	var sender [1]byte
	_, err := io.ReadFull(conn, sender[:])
	var followers, consumers []net.Conn
	if err == nil && sender[0] == asProducer {
		followers, consumers, err = n.connect()
	}
	batch, reply := make([]byte, floorBatchBytes), make([]byte, floorReplyBytes)
	for err == nil {
		if _, err := io.ReadFull(conn, batch); err != nil {
			return err
		}
		err = errors.Join(
			n.store(batch),
			writeAll(followers, batch),
			readAll(followers, reply),
			writeAll([]net.Conn{conn}, reply),
			writeAll(consumers, batch),
			readAll(consumers, reply),
		)
	}
	return err
}

func (n *floorNode) store(batch []byte) error {
	if n.files == nil {
		return nil
	}
	_, err := n.files[binary.BigEndian.Uint32(batch)].Write(batch)
	return err
}

func (n *floorNode) connect() (followers, consumers []net.Conn, err error) {
	var conns []net.Conn
	for _, address := range slices.Concat(n.followers, slices.Repeat([]string{n.consumers}, floorConsumers)) {
		conn, err := dialFloor(address, n.config, asLeader)
		if err != nil {
			return nil, nil, err
		}
		conns = append(conns, conn)
	}
	return conns[:len(n.followers)], conns[len(n.followers):], nil
}

func dialFloor(address string, config *tls.Config, sender byte) (net.Conn, error) {
	conn, err := tls.Dial("tcp", address, config)
	if err != nil {
		return nil, err
	}
	_, err = conn.Write([]byte{sender})
	return conn, err
}

func writeAll(conns []net.Conn, message []byte) error {
	for _, conn := range conns {
		if _, err := conn.Write(message); err != nil {
			return err
		}
	}
	return nil
}

func readAll(conns []net.Conn, message []byte) error {
	for _, conn := range conns {
		if _, err := io.ReadFull(conn, message); err != nil {
			return err
		}
	}
	return nil
}

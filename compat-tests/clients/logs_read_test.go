package clients

import (
	"bytes"
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"sluice/protocol/compress"
)

// A logReader is a program that reads logs with one library. Each line of its standard input is a read:
//
//	ID BOOTSTRAP TOPIC ISOLATION FETCH_BYTES START LAST END
//
// A new consumer with the client ID reads partition 0 from START. FETCH_BYTES is 0 for the library's default.
// The consumer reads until its position is END or, if the library tells none, until it has the record at
// LAST, which is -1 without records. It then polls for a few more fetches, so that a spin or a repeated
// record shows. The program prints a line of the ID and OFFSET:KEY:SIZE for each record, with a size of -1
// for a tombstone. It may run several reads at once.
type logReader struct {
	client
	codecs       int  // it supports that many of allCodecs
	uncommitted  bool // it has only read_uncommitted
	long         bool // it runs only with -logs.all-versions
	showsAborted bool // its read_committed delivers aborted records too
}

var logReaders = []logReader{
	{client: goReader("franz-go"), codecs: 5},
	{client: goReader("sarama"), codecs: 5},
	// Its fetch parser discards the list of aborted transactions (readFetchResponseHeaderV10 in read.go).
	{client: goReader("kafka-go"), codecs: 5, showsAborted: true},
	{client: readerOf("kcat", "./read.sh"), codecs: 5},
	{client: pythonReader("confluent-kafka", "confluent-kafka"), codecs: 5},
	{client: pythonReader("kafka-python", "kafka-python"), codecs: 5},
	{client: pythonReader("aiokafka", "aiokafka"), codecs: 5},
	{client: pythonReader("pykafka-0.10.0", "pykafka"), codecs: 4, uncommitted: true},
	{client: readerOf("kafkajs", "node", "read.js"), codecs: 2},
	{client: readerOf("kafka-node", "node", "read.js"), codecs: 2, uncommitted: true},
	{client: javaReader("4.4.0"), codecs: 5},
	{client: javaReader("3.9.1"), codecs: 5, long: true},
	{client: javaReader("2.8.2"), codecs: 5, long: true},
	{client: javaReader("2.1.1"), codecs: 5},
	{client: javaReader("0.10.2.2"), codecs: 4, uncommitted: true},
}

// readerOf returns a client that runs a command with the installation of a row of the matrix.
func readerOf(row string, command ...string) client {
	c := matrixRow(row)
	c.command = command
	return c
}

func goReader(name string) client {
	return client{name: name, install: []string{"go", "build", "-buildvcs=false", "-o", "out/", "./goread"}, command: []string{"out/goread", name}}
}

func pythonReader(row, library string) client {
	return readerOf(row, "../out/python/bin/python", "read.py", library)
}

func javaReader(version string) client {
	return readerOf("java-"+version, "java", "-Xmx256m", "-XX:TieredStopAtLevel=1", "-cp", "out/"+version+"/*", "Read.java")
}

// smallFetchBytes holds one or two batches, and is too small for many.
const smallFetchBytes = 300

// A logRead is one line of a logReader's input.
type logRead struct {
	line string
	log  *storedLog
	want []string
}

// plan returns the reads of the logs whose codecs the library supports, by ID.
func (r logReader) plan(stored []*storedLog) map[string]logRead {
	isolations := []string{"read_uncommitted", "read_committed"}
	if r.uncommitted {
		isolations = isolations[:1]
	}
	reads := map[string]logRead{}
	for _, s := range stored {
		if slices.ContainsFunc(s.codecs, func(c compress.Codec) bool { return !slices.Contains(allCodecs[:r.codecs], c) }) {
			continue
		}
		middles := s.middles
		for _, isolation := range isolations {
			for _, fetchBytes := range []int{0, smallFetchBytes} {
				for _, start := range []int64{s.start, middles[0]} {
					want, last := s.want(start, isolation == "read_uncommitted" || r.showsAborted)
					id := r.name + "-" + strconv.Itoa(len(reads))
					reads[id] = logRead{fmt.Sprintln(id, s.broker.relay.address, s.topic, isolation, fetchBytes, start, last, s.end), s, want}
				}
				middles = middles[1:]
			}
		}
	}
	return reads
}

func (r logReader) readAll(t *testing.T, stored []*storedLog) {
	install(t, r.client)
	reads := r.plan(stored)
	var input, problems bytes.Buffer
	for _, read := range reads {
		input.WriteString(read.line)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience+time.Duration(len(reads))*time.Second)
	defer cancel()
	program := exec.CommandContext(ctx, r.command[0], r.command[1:]...)
	program.Dir, program.Stdin, program.Stderr, program.WaitDelay = r.dir, &input, &problems, time.Second
	output, err := program.Output()
	if err != nil {
		t.Errorf("%v\n%s", err, problems.Bytes()[max(problems.Len()-4000, 0):])
	}
	t.Logf("%d reads", len(reads))
	for line := range strings.Lines(string(output)) {
		fields := strings.Fields(line)
		read, ok := reads[fields[0]]
		if !ok {
			t.Fatalf("unexpected output: %s", line)
		}
		if !slices.Equal(fields[1:], read.want) {
			t.Errorf("%v: %sread %v\nwant %v", read.log, read.line, fields[1:], read.want)
		}
		delete(reads, fields[0])
	}
	for _, read := range reads {
		t.Fatalf("%d reads have not ended, such as this of %v: %s", len(reads), read.log, read.line)
	}
}

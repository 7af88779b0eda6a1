package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"strconv"
	"time"
)

// runDefaults measures the rate and the broker's CPU under a producer that has no setting but the address.
func runDefaults(ctx context.Context, args []string) error {
	var c common
	fs := newFlags("defaults", &c)
	library := fs.String("library", "java", "java, which needs the path of reference/kafka in $KAFKA, or librdkafka, which needs kcat")
	size := fs.Int("size", 1024, "bytes in a record's value")
	records := fs.Int("records", 300_000, "records to write")
	if err := fs.Parse(args); err != nil {
		return err
	}
	topic := topicFlags{partitions: 6, rf: 1}
	remove, err := topic.create(ctx, &c)
	if err != nil {
		return err
	}
	defer remove()
	var producer *exec.Cmd
	switch *library {
	case "java":
		producer = exec.CommandContext(ctx, os.Getenv("KAFKA"), "tool", "producer-perf-test", "--bootstrap-server", c.bootstrap,
			"--topic", topic.name, "--num-records", strconv.Itoa(*records), "--record-size", strconv.Itoa(*size), "--throughput", "-1")
	case "librdkafka":
		producer = exec.CommandContext(ctx, "kcat", "-P", "-b", c.bootstrap, "-t", topic.name)
		line := append(bytes.Repeat([]byte{'v'}, *size), '\n')
		producer.Stdin = bytes.NewReader(bytes.Repeat(line, *records))
	default:
		return fmt.Errorf("library %q: want java or librdkafka", *library)
	}
	producer.Stderr = os.Stderr
	res := newResult("defaults", &c, map[string]any{"library": *library, "size": *size})
	meter, err := startCost(c.pids, true)
	if err != nil {
		return err
	}
	began := time.Now()
	out, err := producer.Output()
	if err != nil {
		return err
	}
	if *library == "java" { // its own figures leave out the start of its JVM
		res.addToolFigures(out)
	} else {
		res.higher("records_per_s", float64(*records)/time.Since(began).Seconds(), "1/s")
	}
	if err := meter.report(res, float64(*records)*float64(*size)); err != nil {
		return err
	}
	return res.emit(c.json)
}

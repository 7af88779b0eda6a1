package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Where a suite meets its brokers: some have the port in their code, and a second node is at the next port. Each run has a network namespace of its own.
const (
	bootstrap = "127.0.0.1:9092"
	clusterID = "MkU3OEVBNTcwNTJENDM2Qg"
)

// properties is the server.properties of a node (from 1) of Sluice: line by line what reference/kafka writes for Apache Kafka.
func (s *suite) properties(node int, dir string) string {
	replicas, inSync := min(s.brokers, 3), min(s.brokers, 2)
	return strings.Join(append([]string{
		"process.roles=broker,controller",
		fmt.Sprintf("node.id=%d", node),
		onlyController,
		fmt.Sprintf("listeners=PLAINTEXT://127.0.0.1:%d,CONTROLLER://127.0.0.1:9193", 9091+node),
		fmt.Sprintf("advertised.listeners=PLAINTEXT://127.0.0.1:%d", 9091+node),
		"controller.listener.names=CONTROLLER",
		"inter.broker.listener.name=PLAINTEXT",
		"listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
		"log.dirs=" + filepath.Join(dir, "data"),
		fmt.Sprintf("offsets.topic.replication.factor=%d", replicas),
		fmt.Sprintf("transaction.state.log.replication.factor=%d", replicas),
		fmt.Sprintf("transaction.state.log.min.isr=%d", inSync),
		fmt.Sprintf("share.coordinator.state.topic.replication.factor=%d", replicas),
		fmt.Sprintf("share.coordinator.state.topic.min.isr=%d", inSync),
		"group.initial.rebalance.delay.ms=0",
	}, slices.Concat(kafkaDefaults(s.brokers), s.settings, brokerOnly(node))...), "\n") + "\n"
}

// kafkaDefaults are the values that the suites assume, where Sluice's defaults follow the size of the cluster.
func kafkaDefaults(brokers int) []string {
	if brokers == 1 {
		return nil
	}
	return []string{"default.replication.factor=1", "min.insync.replicas=1"}
}

// The first node is the controller of all. Apache Kafka cannot begin a quorum of several with an authorizer for which the controllers are nobody in
// particular: it knows no ACL before it has a leader, and refuses votes.
const onlyController = "controller.quorum.voters=1@127.0.0.1:9193"

// brokerOnly are lines for a node (from 1) that replace earlier ones, if it is not the controller.
func brokerOnly(node int) []string {
	if node == 1 {
		return nil
	}
	return []string{"process.roles=broker", fmt.Sprintf("listeners=PLAINTEXT://127.0.0.1:%d", 9091+node)}
}

// startSluice starts the built broker with the suite's settings, as many times as the suite wants; stop ends them and says how they ended.
func startSluice(s *suite, dir string) (stop func() error, err error) {
	binary, err := filepath.Abs(os.Getenv("SLUICE"))
	if err != nil || os.Getenv("SLUICE") == "" {
		return nil, errors.New("$SLUICE names no broker: `make build` makes bin/sluice")
	}
	log, err := os.Create(filepath.Join(dir, "server.log"))
	if err != nil {
		return nil, err
	}
	defer log.Close()
	var stops []func() error
	stop = func() error {
		ended := make(chan error)
		for _, one := range stops {
			go func() { ended <- one() }()
		}
		var errs []error
		for range stops {
			errs = append(errs, <-ended)
		}
		return errors.Join(errs...)
	}
	for node := 1; node <= s.brokers; node++ {
		one, err := s.startNode(binary, node, filepath.Join(dir, fmt.Sprintf("node-%d", node)), log)
		if err != nil {
			return nil, errors.Join(err, stop())
		}
		stops = append(stops, one)
	}
	return stop, nil
}

func (s *suite) startNode(binary string, node int, dir string, log *os.File) (stop func() error, err error) {
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	file := filepath.Join(dir, "server.properties")
	if err := os.WriteFile(file, []byte(s.properties(node, dir)), 0o644); err != nil {
		return nil, err
	}
	if out, err := exec.Command(binary, "format", "--config", file, "--cluster-id", clusterID).CombinedOutput(); err != nil {
		return nil, fmt.Errorf("sluice format: %w\n%s", err, out)
	}
	cmd := exec.Command(binary, "serve", "--config", file, "--admin", "off")
	cmd.Stdout, cmd.Stderr = log, log
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	done := make(chan error, 1)
	go func() { done <- cmd.Wait() }()
	return func() error {
		_ = cmd.Process.Signal(syscall.SIGTERM)
		select {
		case err := <-done:
			return err
		case <-time.After(30 * time.Second):
			_ = cmd.Process.Kill()
			return errors.New("did not end within 30 s of SIGTERM")
		}
	}, nil
}

// startKafka starts Apache Kafka with the same settings.
func startKafka(s *suite, here, dir string) (stop func() error, err error) {
	kafka := filepath.Join(here, "..", "reference", "kafka")
	run := func(args ...string) error {
		cmd := exec.Command(kafka, args...)
		cmd.Env = append(os.Environ(), "KAFKA_REF_RUN="+filepath.Join(dir, "kafka"),
			"KAFKA_REF_PROPS="+strings.Join(slices.Concat([]string{onlyController}, s.settings), "\n"))
		for node := 2; node <= s.brokers; node++ {
			cmd.Env = append(cmd.Env, fmt.Sprintf("KAFKA_REF_PROPS_%d=%s", node, strings.Join(brokerOnly(node), "\n")))
		}
		log, err := os.OpenFile(filepath.Join(dir, "server.log"), os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o644)
		if err != nil {
			return err
		}
		defer log.Close()
		cmd.Stdout, cmd.Stderr = log, log
		if err := cmd.Run(); err != nil {
			text, _ := os.ReadFile(log.Name())
			return fmt.Errorf("%s: %w\n%s", strings.Join(args, " "), err, text)
		}
		return nil
	}
	return func() error { return run("stop") }, run("start", strconv.Itoa(s.brokers), "9092")
}

// warm waits until the coordinators of groups and of transactions answer: the first question makes their topics, and suites that ask only
// once are not about that.
func warm(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	for {
		conn, err := (&net.Dialer{}).DialContext(ctx, "tcp", bootstrap)
		if err == nil {
			conn.Close()
			break
		}
		if ctx.Err() != nil {
			return fmt.Errorf("nobody listens on %s: %w", bootstrap, err)
		}
		time.Sleep(20 * time.Millisecond)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(bootstrap))
	if err != nil {
		return err
	}
	defer client.Close()
	id := "warm"
	for {
		fetch := kmsg.NewPtrOffsetFetchRequest()
		fetch.Group = id
		group, err1 := fetch.RequestWith(ctx, client)
		init := kmsg.NewPtrInitProducerIDRequest()
		init.TransactionalID, init.TransactionTimeoutMillis = &id, 1000
		producer, err2 := init.RequestWith(ctx, client)
		if err1 == nil && err2 == nil && group.ErrorCode == 0 && producer.ErrorCode == 0 {
			return nil
		}
		if ctx.Err() != nil {
			return fmt.Errorf("the coordinators do not answer: %w", errors.Join(err1, err2))
		}
		time.Sleep(100 * time.Millisecond)
	}
}

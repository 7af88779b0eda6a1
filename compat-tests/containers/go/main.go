// Command go starts the image with Testcontainers for Go. ../testcontainers_test.go describes its
// protocol. It has a module of its own to keep the Docker client out of the other tests.
package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"os"

	"github.com/testcontainers/testcontainers-go/modules/kafka"
	"github.com/testcontainers/testcontainers-go/modules/redpanda"
)

func main() {
	run := runKafka
	if os.Args[2] == "redpanda" {
		run = runRedpanda
	}
	if err := run(context.Background(), os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func runKafka(ctx context.Context, image string) error {
	container, err := kafka.Run(ctx, image, kafka.WithClusterID("test-cluster"))
	if err != nil {
		return err
	}
	brokers, err := container.Brokers(ctx)
	if err != nil {
		return err
	}
	return errors.Join(serve(brokers[0]), container.Terminate(ctx))
}

func runRedpanda(ctx context.Context, image string) error {
	container, err := redpanda.Run(ctx, image, redpanda.WithAutoCreateTopics())
	if err != nil {
		return err
	}
	broker, err := container.KafkaSeedBroker(ctx)
	if err != nil {
		return err
	}
	return errors.Join(serve(broker), container.Terminate(ctx))
}

func serve(bootstrap string) error {
	fmt.Println("bootstrap", bootstrap)
	_, err := io.Copy(io.Discard, os.Stdin)
	return err
}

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
)

func main() {
	if err := run(context.Background(), os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, image string) error {
	container, err := kafka.Run(ctx, image, kafka.WithClusterID("test-cluster"))
	if err != nil {
		return err
	}
	brokers, err := container.Brokers(ctx)
	if err != nil {
		return err
	}
	fmt.Println("bootstrap", brokers[0])
	_, err = io.Copy(io.Discard, os.Stdin)
	return errors.Join(err, container.Terminate(ctx))
}

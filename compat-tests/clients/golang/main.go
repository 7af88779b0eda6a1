// Command golang is the franz-go or Sarama application of TestEvents, as its argument says.
// application_test.go describes its input and output.
package main

import (
	"cmp"
	"crypto/rand"
	"fmt"
	"log"
	"os"
	"strconv"
	"strings"
)

var (
	bootstrap       = strings.Split(os.Getenv("BOOTSTRAP"), ",")
	topic           = os.Getenv("TOPIC")
	transactionalID = os.Getenv("TRANSACTIONAL_ID")
	partitions      = must(strconv.Atoi(os.Getenv("PARTITIONS")))
)

// commands maps the name of each command to its implementation in one library.
type commands map[string]func() error

func main() {
	libraries := map[string]func() commands{"franz-go": startFranzGo, "sarama": startSarama}
	run := libraries[os.Args[1]]()
	for {
		var name string
		if _, err := fmt.Scan(&name); err != nil {
			return
		}
		if err := run[name](); err != nil {
			fmt.Println("failed", err)
		} else {
			fmt.Println("ok")
		}
	}
}

// started has a channel for the result of each start command since the last wait.
var started []chan error

// start runs send in the background.
func start(send func() error) error {
	result := make(chan error, 1)
	started = append(started, result)
	go func() { result <- send() }()
	return nil
}

func wait() (first error) {
	for _, result := range started {
		first = cmp.Or(first, <-result)
	}
	started = nil
	return first
}

// scanRecords reads the arguments of a start command, and returns its records.
func scanRecords[R any](newRecord func(partition int32, key, value []byte) R) []R {
	var first, count, size int
	must(fmt.Scan(&first, &count, &size))
	var records []R
	for key := first; key < first+count; key++ {
		value := make([]byte, size)
		must(rand.Read(value))
		records = append(records, newRecord(int32(key%partitions), fmt.Append(nil, key), value))
	}
	return records
}

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

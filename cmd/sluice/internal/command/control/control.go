// Package control has the commands of the test controls. Each is a client of one route under
// /api/v1, and prints that route's response with -o json.
package control

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"sluice/cmd/sluice/internal/cli/adminport"
	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/strictjson"
)

const (
	prefix = "/api/v1"

	// operationTimeout applies without --timeout. It exceeds the broker's own limit.
	operationTimeout = time.Minute
)

// responseLimits protect the command from whatever listens on the address that it was given.
var responseLimits = strictjson.Limits{Bytes: 16 << 20, Depth: 32, Length: 100_000, Values: 1_000_000}

func parent(use, short string, children ...*cobra.Command) *cobra.Command {
	return exit.Parent(&cobra.Command{Use: use, Short: short}, children...)
}

// A request is a route, such as "GET /faults", and its body or nil.
type request struct {
	route string
	body  any
}

// A builder turns a command's arguments into its request. Its errors are usage errors.
type builder func(args []string) (request, error)

func fixed(route string) builder {
	return func([]string) (request, error) { return request{route: route}, nil }
}

// calling completes cmd with the flags and the code that send a request and print the response.
func calling[Response any](cmd *cobra.Command, build builder, show func(io.Writer, Response) error) *cobra.Command {
	var flags adminport.Flags
	var format output.Format
	flags.Add(cmd)
	format.AddFlag(cmd)
	cmd.Args = exit.Args(cmd.Args)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		r, err := build(args)
		if err != nil {
			return exit.With(exit.Usage, err)
		}
		client, err := flags.Open(cmd)
		if err != nil {
			return err
		}
		if !cmd.Flags().Changed("timeout") {
			client.Timeout = operationTimeout
		}
		var response Response
		if err := r.send(cmd.Context(), client, &response); err != nil {
			return err
		}
		return format.Print(cmd.OutOrStdout(), response, func(w io.Writer) error { return show(w, response) })
	}
	return cmd
}

func (r request) send(ctx context.Context, client *adminport.Client, result any) error {
	var body bytes.Buffer
	if r.body != nil {
		if err := json.NewEncoder(&body).Encode(r.body); err != nil {
			return exit.With(exit.Usage, err)
		}
	}
	ctx, cancel := context.WithTimeout(ctx, client.Timeout)
	defer cancel()
	method, path, _ := strings.Cut(r.route, " ")
	response, err := client.Do(ctx, method, prefix+path, &body)
	if err != nil {
		return err
	}
	defer func() { _ = response.Body.Close() }() // only read
	if err := json.NewDecoder(responseLimits.Reader(response.Body)).Decode(result); err != nil {
		return fmt.Errorf("unexpected response from %s: %w", client.Address, err)
	}
	return nil
}

// confirm prints a fixed line for a route without a result.
func confirm(line string) func(io.Writer, struct{}) error {
	return func(w io.Writer, _ struct{}) error {
		_, err := fmt.Fprintln(w, line)
		return err
	}
}

func parseNumber(name, text string) (int32, error) {
	n, err := strconv.ParseUint(text, 10, 31)
	if err != nil {
		return 0, fmt.Errorf("%s %q: want a number from 0", name, text)
	}
	return int32(n), nil
}

// clampMs rounds up to milliseconds. A duration out of range stays invalid, for the broker to reject.
func clampMs(d time.Duration) int32 {
	if d < 0 {
		return -1
	}
	return int32(min(math.Ceil(float64(d)/float64(time.Millisecond)), math.MaxInt32))
}

func duration[N int32 | int64](ms N) time.Duration { return time.Duration(ms) * time.Millisecond }

// ifSet returns value if the flag was given, and otherwise nil.
func ifSet[T any](cmd *cobra.Command, flag string, value *T) *T {
	if cmd.Flags().Changed(flag) {
		return value
	}
	return nil
}

// pairs formats alternating names and values as NAME=VALUE, and omits zero values and nil pointers.
func pairs(namesAndValues ...any) string {
	var words []string
	for pair := range slices.Chunk(namesAndValues, 2) {
		if value := reflect.ValueOf(pair[1]); !value.IsZero() {
			words = append(words, fmt.Sprintf("%s=%v", pair[0], reflect.Indirect(value)))
		}
	}
	return output.Clean(strings.Join(words, " "))
}

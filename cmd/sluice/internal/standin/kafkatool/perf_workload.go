package kafkatool

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/internal/textfile"
)

// workload generates the records of kafka-producer-perf-test.
type workload struct {
	size, keyRange                int32
	file, delimiter, distribution string
	monotonic                     bool
	seed                          int64

	// load sets these.
	payloads [][]byte // of file; nil without one
	random   *rand.Rand
}

func (w *workload) addFlags(f *pflag.FlagSet) {
	f.Int32Var(&w.size, "record-size", 0, "write values of this many random letters")
	f.StringVar(&w.file, "payload-file", "", "write values chosen at random from a text `FILE`")
	f.StringVar(&w.delimiter, "payload-delimiter", `\n`, "the regular expression between the values of --payload-file")
	f.BoolVar(&w.monotonic, "payload-monotonic", false, "write the values 0, 1, 2 and so on")
	f.StringVar(&w.distribution, "key-distribution", "none", "none, range or random")
	f.Int32Var(&w.keyRange, "record-key-range", 0, "keys are the integers below this one")
	f.Int64Var(&w.seed, "random-seed", 0, "the seed of random keys and values")
}

func (w *workload) load(in *invocation) error {
	w.random = rand.New(rand.NewPCG(uint64(w.seed), 0))
	w.distribution = strings.ToLower(w.distribution)
	switch source, err := in.oneOf("record-size", "payload-file", "payload-monotonic"); {
	case err != nil:
		return err
	case source == "record-size" && (w.size <= 0 || w.size > maxRequestBytes):
		return fmt.Errorf("--record-size must be from 1 to %d", maxRequestBytes)
	case !slices.Contains([]string{"none", "range", "random"}, w.distribution):
		return errors.New("--key-distribution must be none, range or random")
	case w.keyRange < 0 || (w.distribution == "none") != (w.keyRange == 0):
		return errors.New("a positive --record-key-range goes together with --key-distribution range or random")
	case source != "payload-file":
		return nil
	}
	delimiter, err := regexp.Compile(w.delimiter)
	if err != nil {
		return fmt.Errorf("--payload-delimiter: %w", err)
	}
	text, err := textfile.ReadFile(w.file, maxFileBytes)
	if err != nil {
		return err
	}
	for _, payload := range delimiter.Split(string(text), maxPayloads+1) {
		w.payloads = append(w.payloads, []byte(payload))
	}
	if len(w.payloads) > maxPayloads {
		return fmt.Errorf("%s has more than %d payloads", w.file, maxPayloads)
	}
	if last := len(w.payloads) - 1; last >= 0 && len(w.payloads[last]) == 0 { // a delimiter ends the file
		w.payloads = w.payloads[:last]
	}
	if len(w.payloads) == 0 {
		return fmt.Errorf("%s is empty", w.file)
	}
	in.printf("Reading payloads from: %s\nNumber of records read: %d\n", w.file, len(w.payloads))
	return nil
}

// maxPayloads limits the memory that a file of tiny payloads takes.
const maxPayloads = 5_000_000

// largest returns the size of the largest value that is not a number.
func (w *workload) largest() int64 {
	size := int(w.size)
	for _, payload := range w.payloads {
		size = max(size, len(payload))
	}
	return int64(size)
}

// record returns the nth record.
func (w *workload) record(n int64) *kgo.Record {
	r := &kgo.Record{}
	switch w.distribution {
	case "range":
		r.Key = strconv.AppendInt(nil, n%int64(w.keyRange), 10)
	case "random":
		r.Key = strconv.AppendInt(nil, w.random.Int64N(int64(w.keyRange)), 10)
	}
	switch {
	case w.monotonic:
		r.Value = strconv.AppendInt(nil, n, 10)
	case w.payloads != nil:
		r.Value = w.payloads[w.random.IntN(len(w.payloads))]
	default:
		r.Value = make([]byte, w.size)
		for i := range r.Value {
			r.Value[i] = byte('A' + w.random.IntN(26))
		}
	}
	return r
}

// Package switches is copied into each mutated package, which is why every name has a prefix. Its
// functions compute an expression as written, or as changed by the mutant that MUTATE_ID names.
package switches

import (
	"cmp"
	"fmt"
	"os"
	"slices"
	"strconv"
	"sync/atomic"
)

// mutateCount is replaced with a number above the id of each of the package's mutants.
const mutateCount = 1

var (
	// mutateActive is the id of the mutant that is on, or -1.
	mutateActive = func() int {
		id, err := strconv.Atoi(os.Getenv("MUTATE_ID"))
		if err != nil {
			return -1
		}
		return id
	}()
	// mutateLog is the file that receives the id of each mutant that would change a value, or "".
	mutateLog = os.Getenv("MUTATE_LOG")
	// mutateLogged is set for an id once this process has written it to mutateLog.
	mutateLogged [mutateCount]atomic.Bool
)

// mutateOn reports whether a mutant is on. The caller has found that it would change a value.
func mutateOn(id int) bool {
	if mutateLog != "" && !mutateLogged[id].Load() {
		mutateLogged[id].Store(true)
		mutateRecord(id)
	}
	return id == mutateActive
}

func mutateRecord(id int) {
	log, err := os.OpenFile(mutateLog, os.O_WRONLY|os.O_APPEND, 0)
	if err != nil {
		panic(err)
	}
	defer log.Close()
	if _, err := fmt.Fprintln(log, id); err != nil {
		panic(err)
	}
}

// mutateNote returns the value of a condition that a mutant would replace with forced.
func mutateNote(id int, forced, value bool) bool {
	if value != forced {
		mutateOn(id)
	}
	return value
}

func mutateCompare[T cmp.Ordered](id int, operator string, a, b T) bool {
	if a == b {
		inclusive := operator == "<=" || operator == ">="
		return inclusive != mutateOn(id)
	}
	if operator[0] == '<' {
		return a < b
	}
	return a > b
}

func mutateExtreme[T cmp.Ordered](id int, name string, values ...T) T {
	written, swapped := slices.Min(values), slices.Max(values)
	if name == "max" {
		written, swapped = swapped, written
	}
	if written != swapped && mutateOn(id) {
		return swapped
	}
	return written
}

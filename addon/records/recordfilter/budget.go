package recordfilter

import (
	"context"
	"encoding/json"
	"math/big"
)

// The costs, in units of about one byte allocated or one nanosecond of work. An evaluation can thus
// allocate some tens of MiB and run for some tens of milliseconds.
const (
	budgetUnits  = 32 << 20
	stepUnits    = 64 // an instruction of gojq's machine
	elementUnits = 32 // a value, besides the bytes of its string

	// maxDepth limits the nesting of values, since gojq and this package recurse on them.
	maxDepth = 200
)

// budget is what an evaluation may still spend. It is also the evaluation's context: gojq calls Done
// before each instruction, which is the only way to count them.
type budget struct {
	context.Context
	left int64 // negative once exhausted
}

func (b *budget) exhausted() bool { return b.left < 0 }

// spend reports whether the budget covered the units.
func (b *budget) spend(units int64) bool {
	b.left -= units
	return !b.exhausted()
}

// Done pays for one instruction.
func (b *budget) Done() <-chan struct{} {
	if b.spend(stepUnits) {
		return b.Context.Done()
	}
	closed := make(chan struct{})
	close(closed)
	return closed
}

// Err implements context.Context.
func (b *budget) Err() error {
	if b.exhausted() {
		return ErrTooExpensive
	}
	return b.Context.Err()
}

// spendOn pays for an operation whose cost is weight times the size of v.
func (b *budget) spendOn(v any, weight int64) bool {
	return b.spend(b.measure(v).units * weight)
}

// spendOnPairs pays for an operation that combines each element of one value with all of the other.
func (b *budget) spendOnPairs(v, w any) bool {
	left, right := b.measure(v), b.measure(w)
	return b.spend(left.units*right.elements + right.units*left.elements)
}

// size is the size of a value as a tree. A part that occurs twice counts twice although it is stored
// once, because an operation such as tojson visits it twice.
type size struct{ units, elements int64 }

// measure stops as soon as the size exceeds the budget, so it costs no more than it charges.
func (b *budget) measure(v any) (s size) {
	s.add(v, 0, b.left)
	return s
}

func (s *size) add(v any, depth int, limit int64) {
	s.elements++
	s.units += elementUnits
	if depth > maxDepth {
		s.units += budgetUnits
	}
	switch v := v.(type) {
	case string:
		s.units += int64(len(v))
	case json.Number:
		s.units += 8 * int64(len(v)) // each use parses it
	case *big.Int:
		s.units += int64(v.BitLen())
	case []any:
		for _, element := range v {
			if s.units > limit {
				return
			}
			s.add(element, depth+1, limit)
		}
	case map[string]any:
		for name, element := range v {
			if s.units > limit {
				return
			}
			s.units += elementUnits + int64(len(name))
			s.add(element, depth+1, limit)
		}
	}
}

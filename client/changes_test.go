package client

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

func numberedNames(n int) (names []string) {
	for i := range n {
		names = append(names, fmt.Sprint("name-", i))
	}
	return names
}

// Whatever a controller accepts, each item is applied once and in order, or refused by itself.
func TestInBatches(t *testing.T) {
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		items, accepts := numberedNames(random.IntN(3000)), random.IntN(1200)
		var done []string
		err := InBatches(t.Context(), items, random.IntN(5), func(batch []string) (bool, error) {
			if len(batch) <= max(1, accepts) {
				done = append(done, batch...)
			}
			return len(batch) > accepts, nil
		})
		if err != nil || !slices.Equal(done, items) {
			t.Fatalf("seed %d: %d of %d items, %v", seed, len(done), len(items), err)
		}
	}
}

func TestByName_ReportsWhatHasChangedBeforeAFailure(t *testing.T) {
	names, lost := numberedNames(3*changesPerBatch), errors.New("lost")
	run := func(batches int) (map[string]error, error) {
		return byName(t.Context(), names, 1, func(batch []string) (map[string]error, error) {
			if batches == 0 {
				return nil, lost
			}
			batches--
			results := map[string]error{}
			for _, name := range batch {
				results[name] = nil
			}
			return results, nil
		}, func(error) bool { return false }, func(_ string, err error) error { return err })
	}
	if _, err := run(0); !errors.Is(err, lost) {
		t.Errorf("without a result, got %v", err)
	}
	results, err := run(1)
	maps.DeleteFunc(results, func(_ string, err error) bool { return !errors.Is(err, lost) })
	if err != nil || len(results) != 2*changesPerBatch {
		t.Errorf("%d names have failed, and the call with %v", len(results), err)
	}
}

func TestByName_GoesOnAfterOneCoordinatorFails(t *testing.T) {
	names, lost := numberedNames(3*changesPerBatch), errors.New("lost")
	results, err := byName(t.Context(), names, 1, func(batch []string) (map[string]error, error) {
		results := map[string]error{}
		for _, name := range batch[1:] {
			results[name] = nil
		}
		return results, lost
	}, func(error) bool { return false }, func(_ string, err error) error { return err })
	if err != nil || len(results) != len(names) {
		t.Fatalf("%d results, %v", len(results), err)
	}
	for i, name := range names {
		if failed := results[name] != nil; failed != (i%changesPerBatch == 0) {
			t.Fatalf("%s: %v", name, results[name])
		}
	}
}

func TestByName_SendsTheRepeatsOfANameTogether(t *testing.T) {
	var sent [][]string
	_, err := byName(t.Context(), []string{"a", "b", "c", "a"}, changesPerBatch/2, func(batch []string) (map[string]error, error) {
		sent = append(sent, batch)
		return map[string]error{}, nil
	}, func(error) bool { return false }, func(_ string, err error) error { return err })
	if got := fmt.Sprint(sent); err != nil || got != "[[a a b] [c]]" {
		t.Errorf("sent %s, %v", got, err)
	}
}

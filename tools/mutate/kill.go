package main

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"maps"
	"math"
	"os"
	"path/filepath"
	"sync"
	"time"
)

// kill returns the test that kills each of the selected mutants; a survivor has none. It records them
// for -resume, also when it is interrupted.
func kill(ctx context.Context, s *source, selected []*mutant, o options) (map[*mutant]string, error) {
	path := filepath.Join(o.progress, s.dir+".json")
	recorded, err := readProgress(path)
	if err != nil {
		return nil, err
	}
	killers := map[*mutant]string{}
	var pending []*mutant
	for _, m := range s.mutants {
		killers[m] = recorded[m.progressKey()]
	}
	for _, m := range selected {
		if !o.resume || killers[m] == "" {
			killers[m] = ""
			pending = append(pending, m)
		}
	}
	if len(pending) == 0 {
		return killers, nil
	}
	found, err := trial{dir: s.dir, sources: []*source{s}, pending: pending, budget: math.MaxInt64}.run(ctx, o)
	maps.Copy(killers, found)
	return killers, errors.Join(err, writeProgress(path, killers))
}

// A trial gives mutants to the tests of one package.
type trial struct {
	dir     string        // of the tests
	sources []*source     // the packages of the pending mutants
	pending []*mutant     // those to test
	budget  time.Duration // the CPU time of the tests that one mutant gets
}

// run returns the test that kills each pending mutant. After an error, it returns those found until then.
func (t trial) run(ctx context.Context, o options) (map[*mutant]string, error) {
	if len(t.pending) == 0 {
		return nil, nil
	}
	scratch, err := os.MkdirTemp("", "mutate")
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(scratch) }() // what stays is in the system's temporary directory
	tests, err := newSuite(ctx, t, scratch, o)
	if err != nil {
		return nil, err
	}
	names, err := inParallel(t.pending, o.jobs, func(m *mutant) (string, error) { return tests.killer(ctx, m, t.budget) })
	killers := map[*mutant]string{}
	for i, m := range t.pending {
		killers[m] = names[i]
	}
	return killers, err
}

// inParallel returns the result of do for each item. A worker ends at its first error, and the items
// that no worker has reached then have the zero result.
func inParallel[T, R any](items []T, jobs int, do func(T) (R, error)) ([]R, error) {
	queue := make(chan int, len(items))
	for i := range items {
		queue <- i
	}
	close(queue)

	results, errs := make([]R, len(items)), make([]error, jobs)
	var workers sync.WaitGroup
	for worker := range jobs {
		workers.Go(func() {
			for i := range queue {
				results[i], errs[worker] = do(items[i])
				if errs[worker] != nil {
					return
				}
			}
		})
	}
	workers.Wait()
	return results, errors.Join(errs...)
}

// progressKey includes the digest, so that a change of the function voids what is recorded.
func (m *mutant) progressKey() string { return m.digest + " " + m.key }

// readProgress returns the killing test by progressKey.
func readProgress(path string) (map[string]string, error) {
	text, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var recorded map[string]string
	err = json.Unmarshal(text, &recorded)
	return recorded, err
}

func writeProgress(path string, killers map[*mutant]string) error {
	recorded := map[string]string{}
	for m, killer := range killers {
		if killer != "" {
			recorded[m.progressKey()] = killer
		}
	}
	text, err := json.MarshalIndent(recorded, "", "\t")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
		return err
	}
	return os.WriteFile(path, text, 0o644)
}

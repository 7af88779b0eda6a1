package fetcher

import (
	"sync"
	"testing"
	"testing/synctest"
)

func TestTruncations_Overlap(t *testing.T) {
	synctest.Test(t, func(*testing.T) { // which fails if the calls wait for ever
		s := &Set{options: Options{Dial: func(string) Client { return nil }}}
		var begun sync.WaitGroup
		begun.Add(maxConcurrentTruncations)
		s.planSettings(1).Together(maxConcurrentTruncations, func(int) {
			begun.Done()
			begun.Wait()
		})
	})
}

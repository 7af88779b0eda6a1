package sqs

import (
	"testing"

	"sluice/internal/memory"
)

func TestResponseBudget_ShrinksAndRecovers(t *testing.T) {
	const limit = 64 << 20
	var budget responseBudget
	pool := memory.NewPool(limit / 3 * 8)
	var held []*charge
	for previous := int64(limit); ; {
		c := &charge{budget: &budget, pool: pool}
		granted := c.reserve()
		if granted == 0 {
			break
		}
		if granted < maxBatchBytes || granted > previous || budget.used > limit {
			t.Fatalf("granted %d after %d, and %d are used", granted, previous, budget.used)
		}
		previous = granted
		held = append(held, c)
	}
	if len(held) < 4 {
		t.Errorf("%d slow readers take the whole budget", len(held))
	}
	for _, c := range held {
		c.set(0)
	}
	if budget.used != 0 || pool.Used() != 0 {
		t.Errorf("%d bytes stay charged", budget.used)
	}
}

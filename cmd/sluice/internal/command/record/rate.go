package record

import (
	"golang.org/x/time/rate"

	"sluice/addon/records/recordjson"
	"sluice/cmd/sluice/internal/cli/exit"
)

const rateUsage = "at most `N` records a second; 0 is no limit"

func checkRate(perSecond float64) error {
	if perSecond >= 0 {
		return nil
	}
	return exit.Usagef("--rate %v: want 0 or more", perSecond)
}

// paced holds each record back until its turn, or until the input is interrupted.
func paced(next source, perSecond float64, input *interruptible) source {
	if perSecond == 0 {
		return next
	}
	const wakesPerSecond = 100 // timers are too coarse for one record at a time
	limiter := rate.NewLimiter(rate.Limit(perSecond), int(min(max(perSecond/wakesPerSecond, 1), 1<<30)))
	return func() (recordjson.Decoded, error) {
		record, err := next()
		if err != nil {
			return record, err
		}
		return record, limiter.Wait(input.until)
	}
}

package journal

import (
	"testing"
	"time"
)

const period = 1000

// play runs periods of four rounds on a disk with these latencies, and returns how many have used frames.
func play(c *choice, periods int, inPlace, inFrames time.Duration) (framed int) {
	for range periods {
		latency := inPlace
		if c.frames {
			latency = inFrames
			framed++
		}
		for range 4 {
			c.observe(period/4, latency, period)
		}
	}
	return framed
}

func TestChoice_KeepsToTheFasterWay(t *testing.T) {
	for name, c := range map[string]struct {
		inPlace, inFrames time.Duration
		least, most       int
	}{
		"the disk has rate to spare":               {300, 100, 975, 990},
		"its rate is the limit":                    {100, 200, 10, 25},
		"frames gain too little for their writing": {100, 95, 10, 25},
	} {
		if framed := play(new(choice), 1000, c.inPlace, c.inFrames); framed < c.least || framed > c.most {
			t.Errorf("%s: %d of 1000 periods use frames, want %d to %d", name, framed, c.least, c.most)
		}
	}
}

// A cloud volume slows down when its credits are spent.
func TestChoice_FollowsADiskThatChanges(t *testing.T) {
	for before := 200; before < 300; before++ {
		var c choice
		play(&c, before, 300, 100)
		play(&c, 3, 300, 600)
		if framed := play(&c, 10, 300, 600); framed > 3 {
			t.Fatalf("after %d periods, %d of 10 go on with frames", before, framed)
		}
		play(&c, maxPause+1, 300, 100)
		if framed := play(&c, 10, 300, 100); framed < 7 {
			t.Fatalf("after %d periods, only %d of 10 return to frames", before, framed)
		}
	}
}

func TestChoice_WeighsRoundsByTheirBytes(t *testing.T) {
	var c choice
	play(&c, 1, 100, 0)
	for range 100 {
		c.observe(1, 1, period)
	}
	c.observe(period-100, 200, period)
	if c.frames {
		t.Error("many small rounds have outweighed the stream")
	}
}

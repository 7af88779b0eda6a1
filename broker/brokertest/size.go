package brokertest

import "flag"

// Every case of a large table starts a cluster, and all of them would take minutes. So the slowest tests
// play a sample, and the part full-sizes of tools/parts/table plays the rest.
var fullSize = flag.Bool("full", false, "play every case of the slowest tests instead of a sample")

// Size returns a test's number of seeds, steps or entries: usual, or with the flag -full the larger one.
func Size(usual, full int) int {
	if *fullSize {
		return full
	}
	return usual
}

// Sample returns the values that row number turn of a table is played with. That is all of them with the flag
// -full. Otherwise the rows take one each in turn, so a table with enough rows still has every value.
func Sample[T any](turn int, values ...T) []T {
	if *fullSize {
		return values
	}
	return []T{values[turn%len(values)]}
}

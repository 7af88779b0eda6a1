//go:build race

package compress

// The race detector makes pools drop items, so allocation counts are not representative.
const underRaceDetector = true

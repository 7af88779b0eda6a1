// Package spelling measures how close a misspelt name is to a known one.
package spelling

import "github.com/hbollon/go-edlib"

// Distance returns the edit distance between a and b, counting transpositions, capped at limit.
func Distance(a, b string, limit int) int {
	if len(a)-len(b) >= limit || len(b)-len(a) >= limit {
		return limit // the comparison of a very long name would take long
	}
	return min(limit, edlib.OSADamerauLevenshteinDistance(a, b))
}

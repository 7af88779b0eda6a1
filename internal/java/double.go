package java

import (
	"math"
	"strconv"
	"strings"
)

// FormatDouble is Double.toString.
func FormatDouble(v float64) string {
	digits, suffix := strconv.FormatFloat(v, 'f', -1, 64), ""
	switch size := math.Abs(v); {
	case math.IsInf(v, 0), math.IsNaN(v):
		return strings.NewReplacer("+", "", "Inf", "Infinity").Replace(digits)
	case size != 0 && (size < 1e-3 || size >= 1e7):
		digits, suffix, _ = strings.Cut(strconv.FormatFloat(v, 'E', -1, 64), "E")
		exponent, _ := strconv.Atoi(suffix) // formatted above
		suffix = "E" + strconv.Itoa(exponent)
	}
	if !strings.Contains(digits, ".") {
		digits += ".0"
	}
	return digits + suffix
}

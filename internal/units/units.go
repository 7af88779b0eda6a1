// Package units parses the sizes that users write and the units in the values of configs, and formats amounts.
//
// Concurrency: the package has no state.
package units

import (
	"errors"
	"fmt"
	"math/big"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"sluice/internal/timespan"
)

// sizeUnits lacks K, M and G, which other tools read as powers of either 1000 or 1024.
var sizeUnits = map[string]int64{
	"": 1, "B": 1,
	"kB": 1e3, "KB": 1e3, "MB": 1e6, "GB": 1e9, "TB": 1e12,
	"KiB": 1 << 10, "MiB": 1 << 20, "GiB": 1 << 30, "TiB": 1 << 40,
}

var (
	sizeSyntax = regexp.MustCompile(`^([0-9]{1,19}(?:\.[0-9]{1,19})?) ?([A-Za-z]*)$`)
	errSize    = errors.New("want a size such as 512, 10MB or 1.5GiB")
)

// ParseSize reads a number of bytes. kB, MB, GB and TB are powers of 1000, and KiB, MiB, GiB and TiB
// powers of 1024. A fraction of such a unit is rounded down to a byte.
func ParseSize(text string) (int64, error) {
	parts := sizeSyntax.FindStringSubmatch(text)
	if parts == nil {
		return 0, errSize
	}
	number, _ := new(big.Rat).SetString(parts[1]) // the syntax is checked
	unit, known := sizeUnits[parts[2]]
	if !known || unit == 1 && !number.IsInt() {
		return 0, errSize
	}
	number.Mul(number, big.NewRat(unit, 1))
	bytes := new(big.Int).Quo(number.Num(), number.Denom())
	if !bytes.IsInt64() {
		return 0, errSize
	}
	return bytes.Int64(), nil
}

// Kafka's configs and quotas state their unit in their name.
var (
	timeSuffixes = map[string]time.Duration{"ms": time.Millisecond, "seconds": time.Second, "minutes": time.Minute, "hours": time.Hour}
	sizeNames    = regexp.MustCompile(`\.bytes(\.|$)|\.buffer\.size$|\.throttled\.rate$|_byte_rate$`)
	withUnit     = regexp.MustCompile(`^[0-9].*[A-Za-z]$`)
)

// Config returns the number that a broker expects for a value with a unit, such as retention.ms=7d
// or segment.bytes=1GiB. Any other value, and one in error, is returned as it is.
func Config(key, text string) (string, error) {
	suffix := key[strings.LastIndexByte(key, '.')+1:]
	switch unit := timeSuffixes[suffix]; {
	case !withUnit.MatchString(text):
	case unit != 0:
		d, err := timespan.Parse(text)
		if err != nil {
			return text, err
		}
		if d%unit != 0 {
			return text, fmt.Errorf("want a whole number of %s", suffix)
		}
		return strconv.FormatInt(int64(d/unit), 10), nil
	case sizeNames.MatchString(key):
		bytes, err := ParseSize(text)
		if err != nil {
			return text, err
		}
		return strconv.FormatInt(bytes, 10), nil
	}
	return text, nil
}

// FormatSize returns a number of bytes in a decimal unit, such as "1.5 MB".
func FormatSize(n float64) string {
	if n < 1000 {
		return fmt.Sprintf("%.0f B", n)
	}
	value, prefix := humanize.ComputeSI(n)
	return fmt.Sprintf("%.1f %sB", value, prefix)
}

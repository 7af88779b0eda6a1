package config

import (
	"strconv"
	"strings"
)

// raiseProfileToMinimums raises each group timing of the profile to its configured minimum, so that
// an operator who sets only group.TYPE.min.X is not refused for a value that the profile chose.
func (l *layers) raiseProfileToMinimums() {
	for key, origin := range l.origin {
		parts := strings.SplitN(key, ".", 3)
		if origin != sourceProfile || len(parts) < 3 || parts[0] != "group" {
			continue
		}
		minimumText := strings.TrimSpace(l.static["group."+parts[1]+".min."+parts[2]])
		minimum, minimumErr := strconv.Atoi(minimumText)
		value, valueErr := strconv.Atoi(l.static[key])
		if minimumErr == nil && valueErr == nil && value < minimum {
			l.static[key] = minimumText
		}
	}
}

// Package local has what the commands share that work on this machine's nodes and their directories.
package local

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"sluice/cmd/sluice/internal/cli/exit"
	"sluice/internal/units"
	"sluice/storage/checkpoint"
)

// WithNodeDirectories adds the log directories that "serve --nodes N" creates inside its data
// directory. A parent that is not a log directory itself is replaced by them.
func WithNodeDirectories(dirs []string) []string {
	nodeName := regexp.MustCompile(`^node[0-9]+$`)
	var all []string
	for _, dir := range dirs {
		entries, _ := os.ReadDir(dir) // the command reports an unreadable directory
		var nodes []string
		formatted := false
		for _, entry := range entries {
			if nodeName.MatchString(entry.Name()) && !entry.Type().IsRegular() {
				nodes = append(nodes, filepath.Join(dir, entry.Name()))
			}
			formatted = formatted || entry.Name() == checkpoint.MetaPropertiesFile || entry.Name() == MetadataTopic+"-0"
		}
		if formatted || len(nodes) == 0 {
			all = append(all, dir)
		}
		all = append(all, nodes...)
	}
	return all
}

const MetadataTopic = "__cluster_metadata"

// ParseSettings parses the --set flags.
func ParseSettings(pairs []string) (map[string]string, error) {
	settings := map[string]string{}
	for _, pair := range pairs {
		key, value, ok := strings.Cut(pair, "=")
		key = strings.TrimSpace(key)
		if !ok || key == "" {
			return nil, exit.Usagef("--set %s: want KEY=VALUE", pair)
		}
		value, err := units.Config(key, value)
		if err != nil {
			return nil, exit.Usagef("--set %s: %w", pair, err)
		}
		settings[key] = value
	}
	return settings, nil
}

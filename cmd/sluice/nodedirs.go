package main

import (
	"os"
	"path/filepath"
	"regexp"

	"sluice/storage/checkpoint"
)

// withNodeDirectories adds the log directories that "serve --nodes N" creates inside its data
// directory. A parent that is not a log directory itself is replaced by them.
func withNodeDirectories(dirs []string) []string {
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
			formatted = formatted || entry.Name() == checkpoint.MetaPropertiesFile || entry.Name() == metadataTopic+"-0"
		}
		if formatted || len(nodes) == 0 {
			all = append(all, dir)
		}
		all = append(all, nodes...)
	}
	return all
}

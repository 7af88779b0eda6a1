// Package feature is the table of feature levels (KIP-584) that this build supports. The table is
// immutable.
package feature

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"sluice/replication/metadata"
)

// TransactionVersion names the transaction feature. Level 1 writes transaction state in a flexible
// format; level 2 bumps the producer epoch for every transaction (KIP-890).
const TransactionVersion = "transaction.version"

// supported lists the features of Apache Kafka 4.4. An unserved feature keeps the level that Kafka
// finalized in a directory, but is not advertised to clients (docs/develop/decisions/0003).
var supported = []metadata.Feature{
	{Name: metadata.FeatureMetadataVersion, Min: metadata.MinMetadataVersion, Max: metadata.LatestMetadataVersion, Bootstrap: metadata.LatestMetadataVersion},
	{Name: metadata.FeatureKRaftVersion, Min: 0, Max: 1},
	{Name: metadata.FeatureELR, Min: 0, Max: 1, Bootstrap: 1, NeedsMetadataVersion: metadata.LevelELR},
	{Name: "group.version", Min: 0, Max: 1, Bootstrap: 1},
	{Name: "share.version", Min: 0, Max: 2, Bootstrap: 2},
	{Name: "streams.version", Min: 0, Max: 1, Bootstrap: 1},
	{Name: TransactionVersion, Min: 0, Max: 2, Bootstrap: 2},
}

// Table returns every known feature, including the unserved ones.
func Table() []metadata.Feature { return slices.Clone(supported) }

// Served returns the features that this node advertises.
func Served() []metadata.Feature { return metadata.Served(supported) }

// Automatic returns the features that the dev profile enables in an existing cluster. They only
// add APIs, and a build that does not serve them still opens the directory.
func Automatic() []metadata.Feature {
	automatic := []string{"group.version", "share.version", "streams.version"}
	return slices.DeleteFunc(Served(), func(f metadata.Feature) bool { return !slices.Contains(automatic, f.Name) })
}

// Bootstrap returns the table with the initial levels of a new cluster: those of release (nil for
// this one), overridden by given. Unserved features stay at level 0.
func Bootstrap(release, given map[string]int16) ([]metadata.Feature, error) {
	table := Table()
	var names []string
	for i, f := range table {
		names = append(names, f.Name)
		level, chosen := given[f.Name]
		switch {
		case chosen && f.Unserved && level != 0:
			return nil, fmt.Errorf("%s %d: not supported; a new cluster requires level 0", f.Name, level)
		case !chosen && (f.Unserved || release == nil):
			continue
		case !chosen:
			level = release[f.Name]
		}
		if level < f.Min || level > f.Max {
			return nil, fmt.Errorf("%s %d: a new cluster supports levels %d to %d", f.Name, level, f.Min, f.Max)
		}
		table[i].Bootstrap = level
	}
	for _, name := range slices.Sorted(maps.Keys(given)) {
		if !slices.Contains(names, name) {
			return nil, fmt.Errorf("%s is not a feature; known features: %s", name, strings.Join(names, ", "))
		}
	}
	for _, f := range table {
		if f.Bootstrap > 0 && table[0].Bootstrap < f.NeedsMetadataVersion {
			return nil, fmt.Errorf("%s %d needs %s %d", f.Name, f.Bootstrap, table[0].Name, f.NeedsMetadataVersion)
		}
	}
	return table, nil
}

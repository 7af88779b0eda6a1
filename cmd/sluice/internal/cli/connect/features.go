package connect

import (
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kversion"

	"sluice/cmd/sluice/internal/cli/exit"
)

// MetadataVersion is the feature that selects the metadata format. Other features depend on it.
const MetadataVersion = "metadata.version"

// ReleaseLevels returns the default feature levels of a Kafka release such as "4.0", or nil if the
// release is unknown or predates features.
func ReleaseLevels(release string) map[string]int16 {
	versions := kversion.FromString(release)
	if versions == nil {
		return nil
	}
	levels := map[string]int16{}
	versions.EachFinalizedFeature(func(name string, level int16) { levels[name] = level })
	if levels[MetadataVersion] == 0 {
		return nil
	}
	return levels
}

// ParseLevels reads FEATURE=LEVEL arguments.
func ParseLevels(args []string) (map[string]int16, error) {
	levels := map[string]int16{}
	for _, arg := range args {
		name, value, found := strings.Cut(arg, "=")
		level, err := strconv.ParseInt(value, 10, 16)
		if release := ReleaseLevels(value); name == MetadataVersion && release != nil {
			level, err = int64(release[name]), nil
		}
		if !found || name == "" || err != nil || level < 0 {
			return nil, exit.Usagef("%s: want FEATURE=LEVEL, such as metadata.version=33 or metadata.version=4.4", arg)
		}
		levels[name] = int16(level)
	}
	return levels, nil
}

// ReleaseAt is the newest release whose metadata.version is not above a level, "4.0"; empty if
// there is none.
func ReleaseAt(metadataVersion int16) string {
	for _, name := range kversion.VersionStrings() { // newest first
		if level := ReleaseLevels(name)[MetadataVersion]; level > 0 && level <= metadataVersion {
			return strings.TrimPrefix(name, "v")
		}
	}
	return ""
}

// MetadataVersionName is Kafka's name for a level of metadata.version, "4.0-IV3"; empty for one
// that is not known here.
func MetadataVersionName(level int16) string {
	name, _, _ := strings.Cut(kversion.FeatureLevelDescription(MetadataVersion, level), ":")
	return name
}

package feature

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A versionStep allows a request version from a metadata.version on.
type versionStep struct{ metadataVersion, version int16 }

// replicationVersions lists, oldest first, the versions of the requests that Kafka ties to
// metadata.version. Nodes negotiate every other request with ApiVersions alone.
var replicationVersions = map[kmsg.Key][]versionStep{
	kmsg.Fetch:       {{0, 13}, {9, 14}, {10, 15}, {19, 16}, {21, 17}, {27, 18}},
	kmsg.ListOffsets: {{0, 7}, {9, 8}, {21, 9}, {25, 10}, {29, 11}},
}

// LimitVersion lowers the version of a follower's request to the newest that metadataVersion
// allows.
func LimitVersion(request kmsg.Request, metadataVersion int16) {
	limit := request.GetVersion()
	for _, step := range replicationVersions[kmsg.Key(request.Key())] {
		if step.metadataVersion <= metadataVersion {
			limit = step.version
		}
	}
	request.SetVersion(min(request.GetVersion(), limit))
}

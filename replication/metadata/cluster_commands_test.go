package metadata

import (
	"fmt"
	"strings"

	"github.com/cockroachdb/datadriven"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/ext/losswire"
	"sluice/protocol/uuid"
)

// reassign [keep-factor]; lines: topic partition replicas, or "-" instead of replicas to cancel.
func (h *harness) reassign(d *datadriven.TestData) string {
	req := kmsg.NewAlterPartitionAssignmentsRequest()
	req.Version, req.AllowReplicationFactorChange = 1, !d.HasArg("keep-factor")
	for line := range strings.Lines(d.Input) {
		name, rest := splitLine(line)
		p := kmsg.NewAlterPartitionAssignmentsRequestTopicPartition()
		p.Partition = int32(number(rest[0]))
		if rest[1] != "-" {
			p.Replicas = append([]int32{}, numbers(rest[1])...)
		}
		t := kmsg.NewAlterPartitionAssignmentsRequestTopic()
		t.Topic, t.Partitions = name, append(t.Partitions, p)
		req.Topics = append(req.Topics, t)
	}
	return h.run(AlterPartitionReassignments(&req))
}

// list-reassignments; lines: topic partitions. Without lines all are listed.
func (h *harness) listReassignments(d *datadriven.TestData) string {
	req := kmsg.NewListPartitionReassignmentsRequest()
	for line := range strings.Lines(d.Input) {
		name, rest := splitLine(line)
		t := kmsg.NewListPartitionReassignmentsRequestTopic()
		t.Topic = name
		for _, p := range rest {
			t.Partitions = append(t.Partitions, int32(number(p)))
		}
		req.Topics = append(req.Topics, t)
	}
	return h.run(ListPartitionReassignments(&req))
}

// update-features [version=n] [validate]; lines: name level [upgrade type]
func (h *harness) updateFeatures(d *datadriven.TestData) string {
	req := kmsg.NewUpdateFeaturesRequest()
	req.Version, req.ValidateOnly = int16(intArg(d, "version", 2)), d.HasArg("validate")
	for line := range strings.Lines(d.Input) {
		name, rest := splitLine(line)
		u := kmsg.NewUpdateFeaturesRequestFeatureUpdate()
		u.Feature, u.MaxVersionLevel, u.UpgradeType = name, int16(number(rest[0])), upgradeOnly
		if len(rest) > 1 {
			u.UpgradeType = int8(number(rest[1]))
		}
		req.FeatureUpdates = append(req.FeatureUpdates, u)
	}
	return h.run(UpdateFeatures(&req))
}

// assign-dirs id=n dir=n; lines: topic partitions
func (h *harness) assignDirs(d *datadriven.TestData) string {
	req := kmsg.NewAssignReplicasToDirsRequest()
	req.BrokerID, req.BrokerEpoch = int32(intArg(d, "id", 1)), h.epoch(d)
	dir := kmsg.NewAssignReplicasToDirsRequestDirectory()
	dir.ID = testID('d', intArg(d, "dir", 11))
	h.names[dir.ID] = fmt.Sprintf("dir(%d)", intArg(d, "dir", 11))
	if d.HasArg("lost") {
		dir.ID = DirectoryLost
	}
	for line := range strings.Lines(d.Input) {
		name, rest := splitLine(line)
		t := kmsg.NewAssignReplicasToDirsRequestDirectoryTopic()
		if topic, found := h.machine.next.topic(name); found {
			t.TopicID = topic.ID
		}
		for _, index := range rest {
			p := kmsg.NewAssignReplicasToDirsRequestDirectoryTopicPartition()
			p.Partition = int32(number(index))
			if d.HasArg("intact") {
				losswire.PutIntact(&p.UnknownTags)
			}
			t.Partitions = append(t.Partitions, p)
		}
		dir.Topics = append(dir.Topics, t)
	}
	req.Directories = append(req.Directories, dir)
	return h.run(AssignReplicasToDirs(&req))
}

// register-controller id=n [max=n]
func (h *harness) registerController(d *datadriven.TestData) string {
	req := kmsg.NewControllerRegistrationRequest()
	id := intArg(d, "id", 1)
	req.ControllerID, req.IncarnationID = int32(id), testID('c', id)
	h.names[req.IncarnationID] = fmt.Sprintf("controller(%d)", id)
	l := kmsg.NewControllerRegistrationRequestListener()
	l.Name, l.Host, l.Port = "CONTROLLER", fmt.Sprint("host", id), 9093
	req.Listeners = append(req.Listeners, l)
	for _, f := range Served(allFeatures) {
		feature := kmsg.NewControllerRegistrationRequestFeature()
		feature.Name, feature.MinSupportedVersion, feature.MaxSupportedVersion = f.Name, f.Min, f.Max
		if f.Name == FeatureMetadataVersion {
			feature.MaxSupportedVersion = int16(intArg(d, "metadata-version-max", int64(f.Max)))
		}
		req.Features = append(req.Features, feature)
	}
	if d.HasArg("combined") {
		req.Features = append(req.Features, kmsg.ControllerRegistrationRequestFeature{Name: FeatureCombined})
	}
	return h.run(ControllerRegistration(&req))
}

func (h *harness) unregisterController(d *datadriven.TestData) string {
	req := kmsg.NewUnregisterControllerRequest()
	req.ControllerID = int32(intArg(d, "id", 1))
	return h.run(UnregisterController(&req))
}

// printClusterResponse is printResponse for cluster-level APIs. It returns "" for others.
func printClusterResponse(r kmsg.Response) string {
	var out strings.Builder
	switch r := r.(type) {
	case *kmsg.AlterPartitionAssignmentsResponse:
		if r.ErrorMessage != nil {
			fmt.Fprintf(&out, "%q, may change factor %v\n", *r.ErrorMessage, r.AllowReplicationFactorChange)
		}
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				fmt.Fprintf(&out, "%s-%d %s%s\n", t.Topic, p.Partition, code(p.ErrorCode), text(p.ErrorMessage))
			}
		}
	case *kmsg.ListPartitionReassignmentsResponse:
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				fmt.Fprintf(&out, "%s-%d replicas=%v adding=%v removing=%v\n", t.Topic, p.Partition, p.Replicas, p.AddingReplicas, p.RemovingReplicas)
			}
		}
		if len(r.Topics) == 0 {
			out.WriteString("none\n")
		}
	case *kmsg.UpdateFeaturesResponse:
		fmt.Fprintf(&out, "%s%s\n", code(r.ErrorCode), text(r.ErrorMessage))
		for _, f := range r.Results {
			fmt.Fprintf(&out, "%s %s%s\n", f.Feature, code(f.ErrorCode), text(f.ErrorMessage))
		}
	case *kmsg.AssignReplicasToDirsResponse:
		for _, dir := range r.Directories {
			for _, t := range dir.Topics {
				for _, p := range t.Partitions {
					fmt.Fprintf(&out, "%s %s-%d %s\n", uuid.UUID(dir.ID), uuid.UUID(t.TopicID), p.Partition, code(p.ErrorCode))
				}
			}
		}
	case *kmsg.ControllerRegistrationResponse:
		fmt.Fprintf(&out, "%s %q\n", code(r.ErrorCode), *r.ErrorMessage)
	case *kmsg.UnregisterControllerResponse:
		fmt.Fprintf(&out, "%s %q\n", code(r.ErrorCode), *r.ErrorMessage)
	}
	return out.String()
}

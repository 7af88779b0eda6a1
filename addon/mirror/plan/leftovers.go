package plan

// What exists only on this cluster: a drill has created it, or it was deleted on the standby before going back.

import (
	"fmt"

	"sluice/addon/mirror/status"
	"sluice/internal/shell"
)

const (
	// listedLeftovers of each sort are named, so that those of a cluster in use do not crowd out other findings.
	listedLeftovers = 20
	// maxCommandBytes keeps a command whole in a finding. One that is cut could name something else.
	maxCommandBytes = 320
)

// TopicOnlyHere returns the finding for a topic that the source lacks.
func TopicOnlyHere(name string) status.Finding {
	return onlyHere("topic "+name, "exists only here", "sluice topic delete", name)
}

// GroupOnlyHere returns the finding for a group that has no offsets on the source.
func GroupOnlyHere(name string) status.Finding {
	return onlyHere("group "+name, "has offsets only here", "sluice group delete", name)
}

// QueueOnlyHere returns the finding for a queue that the source lacks. Deleting only its group would leave the queue.
func QueueOnlyHere(name string) status.Finding {
	return onlyHere("group "+name, "is a queue only here", "sluice queue delete", name)
}

// SchemaOnlyHere returns the finding for a version that the source's registry lacks.
func SchemaOnlyHere(subject string, version int) status.Finding {
	detail := fmt.Sprintf("has a version %d only here, which halts the mirror if the source uses its number or ID", version)
	return onlyHere("subject "+subject, detail, fmt.Sprintf("sluice schema delete --permanent --version %d", version), subject)
}

func onlyHere(subject, detail, command, name string) status.Finding {
	if whole := command + " " + shell.Operand(name); len(whole) <= maxCommandBytes {
		command = whole
	}
	f := status.Different.Found(subject, "%s; if it is left over, run `%s`", detail, command)
	f.OnlyHere = true
	return f
}

// FewOf returns the first findings about things of one sort that exist only here, and counts the others.
func FewOf(sort string, found []status.Finding) []status.Finding {
	if len(found) <= listedLeftovers {
		return found
	}
	rest := status.Different.Found(sort, "that exist only here, and are not listed: %d", len(found)-listedLeftovers)
	rest.OnlyHere = true
	return append(found[:listedLeftovers:listedLeftovers], rest)
}

package lifecycle

import "sluice/replication/metadata"

// CaughtUp reports whether an image holds the records committed before this process started. The
// proof is its own registration. Before metadata.version 3.7 controllers do not register, and any
// image published under a known leader counts, as in Kafka.
func (r *Controller) CaughtUp(image *metadata.Image) bool {
	if level := image.FeatureLevel(metadata.FeatureMetadataVersion); level < metadata.LevelControllerRegistration {
		return level > 0 && image.ControllerID() != metadata.NoBroker
	}
	c, known := image.Controller(r.nodeID)
	return known && c.IncarnationID == r.incarnation
}

package pipeline

// With Deps.Kafka, clients get the APIs and features of that release. The stored feature levels stay as
// they are, and so do the requests of other nodes and of the broker's own services.

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/auth/acl"
	"sluice/protocol/ext/waitwire"
	"sluice/protocol/kafkaversion"
)

// Kafka returns the release of Kafka that this request's client gets, or nil if none limits it. A node
// is known only by its claim, which is enough for a development broker.
func (c *Context) Kafka() *kafkaversion.Broker {
	h := c.pipeline
	if h.Kafka == nil || c.origin != originNetwork || h.Kind != BrokerListener || peerClientID.MatchString(c.ClientID) {
		return nil
	}
	if c.ClientID == waitwire.ClientID { // or a test with SQS clients could not wait for its queue
		return nil
	}
	return h.Kafka
}

// checkKafkaVersion is checkVersion for the selected release.
func checkKafkaVersion(c *Context, _ inbound) (Reply, bool) {
	kafka, key := c.Kafka(), kmsg.Key(c.Key)
	switch {
	case kafka == nil || kafka.Serves(key, c.Version):
		return Reply{}, false
	case key == kmsg.ApiVersions:
		c.Version = 0
		return Respond(unsupportedApiVersions(&Row{Key: c.Key, Max: kafka.APIs[key].Max})), true
	}
	return Unreadable("Kafka %v (--kafka-version) does not serve %s version %d", kafka.Version, c.row.Name, c.Version), true
}

// ShownLevel lowers a feature's stored level to that of a new cluster of the release.
func (c *Context) ShownLevel(feature string, stored int16) int16 {
	if kafka := c.Kafka(); kafka != nil {
		return min(stored, kafka.Features[feature].Level)
	}
	return stored
}

// Offers reports whether a feature is enabled for the client.
func (c *Context) Offers(feature string) bool {
	return c.ShownLevel(feature, c.pipeline.Controller.Image().FeatureLevel(feature)) >= 1
}

// freezeFeatures answers UpdateFeatures while a release is selected. The controller would judge the
// update by the stored levels, which the client does not see.
func freezeFeatures(c *Context, in inbound) (Reply, bool) {
	request, isUpdate := in.request.(*kmsg.UpdateFeaturesRequest)
	if !isUpdate || c.Kafka() == nil || !c.MayCluster(acl.Alter) {
		return Reply{}, false
	}
	response := kmsg.NewPtrUpdateFeaturesResponse()
	image := c.pipeline.Controller.Image()
	for _, u := range request.FeatureUpdates {
		if u.MaxVersionLevel != c.ShownLevel(u.Feature, image.FeatureLevel(u.Feature)) {
			message := fmt.Sprintf("The broker behaves as Kafka %v. To change the level of %s, restart it with another --kafka-version.", c.Kafka().Version, u.Feature)
			return Respond(&kmsg.UpdateFeaturesResponse{ErrorCode: kerr.InvalidUpdateVersion.Code, ErrorMessage: &message}), true
		}
		response.Results = append(response.Results, kmsg.UpdateFeaturesResponseResult{Feature: u.Feature})
	}
	return Respond(response), true
}

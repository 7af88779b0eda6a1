package api

// With Deps.Kafka, clients get the APIs and features of that release. The stored feature levels stay as
// they are, and so do the requests of other nodes and of the broker's own services.

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/auth/acl"
	"sluice/internal/contract/kafkaversion"
	"sluice/internal/contract/waitwire"
	"sluice/replication/metadata"
)

// kafka returns the release of Kafka that this request's client gets, or nil if none limits it. A node
// is known only by its claim, which is enough for a development broker.
func (c *Context) kafka() *kafkaversion.Broker {
	h := c.handlers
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
	kafka, key := c.kafka(), kmsg.Key(c.Key)
	switch {
	case kafka == nil || kafka.Serves(key, c.Version):
		return Reply{}, false
	case key == kmsg.ApiVersions:
		c.Version = 0
		return Respond(unsupportedApiVersions(&row{key: c.Key, max: kafka.APIs[key].Max})), true
	}
	return unreadable("Kafka %v (--kafka-version) does not serve %s version %d", kafka.Version, c.row.name, c.Version), true
}

// limitAPIs narrows the advertised ranges to those of a release, which may be nil.
func limitAPIs(kafka *kafkaversion.Broker, served []kmsg.ApiVersionsResponseApiKey) []kmsg.ApiVersionsResponseApiKey {
	if kafka == nil {
		return served
	}
	var limited []kmsg.ApiVersionsResponseApiKey
	for _, key := range served {
		api, known := kafka.APIs[kmsg.Key(key.ApiKey)]
		key.MinVersion, key.MaxVersion = max(key.MinVersion, api.Min), min(key.MaxVersion, api.Max)
		if known && key.MinVersion <= key.MaxVersion {
			limited = append(limited, key)
		}
	}
	return limited
}

// supportedFeatures returns the features that the response lists.
func (c *Context) supportedFeatures() []metadata.Feature {
	kafka := c.kafka()
	if kafka == nil {
		return c.handlers.Features
	}
	var features []metadata.Feature
	for _, f := range kafka.Features {
		features = append(features, metadata.Feature{Name: f.Name, Min: f.Min, Max: f.Max})
	}
	return features
}

// shownLevel lowers a feature's stored level to that of a new cluster of the release.
func (c *Context) shownLevel(feature string, stored int16) int16 {
	if kafka := c.kafka(); kafka != nil {
		return min(stored, kafka.Features[feature].Level)
	}
	return stored
}

// freezeFeatures answers UpdateFeatures while a release is selected. The controller would judge the
// update by the stored levels, which the client does not see.
func freezeFeatures(c *Context, in inbound) (Reply, bool) {
	request, isUpdate := in.request.(*kmsg.UpdateFeaturesRequest)
	if !isUpdate || c.kafka() == nil || !c.mayCluster(acl.Alter) {
		return Reply{}, false
	}
	response := kmsg.NewPtrUpdateFeaturesResponse()
	image := c.handlers.Controller.Image()
	for _, u := range request.FeatureUpdates {
		if u.MaxVersionLevel != c.shownLevel(u.Feature, image.FeatureLevel(u.Feature)) {
			message := fmt.Sprintf("The broker behaves as Kafka %v. To change the level of %s, restart it with another --kafka-version.", c.kafka().Version, u.Feature)
			return Respond(&kmsg.UpdateFeaturesResponse{ErrorCode: kerr.InvalidUpdateVersion.Code, ErrorMessage: &message}), true
		}
		response.Results = append(response.Results, kmsg.UpdateFeaturesResponseResult{Feature: u.Feature})
	}
	return Respond(response), true
}

package api

// ApiVersions (key 18): which APIs, versions and features this broker speaks. The first request of
// nearly every connection.
//
// Versions 0–5: 1 adds the throttle time, 2 nothing, 3 is flexible and adds the client's software
// name and version to the request and the features to the response, 4 lets a feature have a minimum
// level of 0 (omitted earlier, since old clients cannot parse it), 5 lets the client name the
// cluster and node it means to reach, and be told to rebootstrap (KIP-1242).
//
// An unknown version gets a version 0 response with UNSUPPORTED_VERSION and only the range of
// ApiVersions (KIP-511), so that the client can retry. The response header is version 0 in every
// version.
//
// Differences from Apache Kafka: features are sorted by name, not in hash order. Finalized features
// that this broker does not support are omitted; a metadata log written by Kafka may contain some.

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/peer/noderpc"
	"sluice/broker/server"
	"sluice/protocol/kafkaversion"
	"sluice/replication/metadata"
)

func (h *Handlers) apiVersions(c *pipeline.Context, request *kmsg.ApiVersionsRequest) pipeline.Reply {
	response := kmsg.NewPtrApiVersionsResponse()
	if !validApiVersionsRequest(request) {
		response.ErrorCode = kerr.InvalidRequest.Code
		return pipeline.Respond(response)
	}
	if c.HasConnection() {
		c.Request.Conn.SetClientSoftware(server.ClientSoftware{Name: request.ClientSoftwareName, Version: request.ClientSoftwareVersion})
	}
	image := h.Controller.Image()
	if request.ClusterID != nil && (*request.ClusterID != image.ClusterID() || request.NodeID != int32(h.NodeID)) {
		response.ErrorCode = kerr.RebootstrapRequired.Code
		return pipeline.Respond(response)
	}
	response.ApiKeys = slices.DeleteFunc(h.Served(), func(key kmsg.ApiVersionsResponseApiKey) bool {
		return isTelemetry(key.ApiKey) && !h.Telemetry.Subscribed()
	})
	response.ApiKeys = limitAPIs(c.Kafka(), response.ApiKeys)
	if c.OffersNodeCalls(request) {
		response.ApiKeys = append(response.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: noderpc.Key.Int16()})
	}
	features := h.supportedFeatures(c)
	for _, feature := range features {
		if request.Version < 4 && feature.Min == 0 {
			continue
		}
		key := kmsg.ApiVersionsResponseSupportedFeature{Name: feature.Name, MinVersion: feature.Min, MaxVersion: feature.Max}
		response.SupportedFeatures = append(response.SupportedFeatures, key)
	}
	slices.SortFunc(response.SupportedFeatures, func(a, b kmsg.ApiVersionsResponseSupportedFeature) int { return strings.Compare(a.Name, b.Name) })

	levels, epoch := image.FinalizedFeatures()
	response.FinalizedFeaturesEpoch = epoch
	for _, feature := range features { // omit unsupported features that Kafka finalized
		level := levels[feature.Name]
		if feature.Name == metadata.FeatureKRaftVersion && h.KRaftVersion != nil { // stored in the quorum's control records
			level = h.KRaftVersion()
		}
		level = c.ShownLevel(feature.Name, level)
		if level == 0 {
			continue
		}
		key := kmsg.ApiVersionsResponseFinalizedFeature{Name: feature.Name, MinVersionLevel: level, MaxVersionLevel: level}
		response.FinalizedFeatures = append(response.FinalizedFeatures, key)
	}
	slices.SortFunc(response.FinalizedFeatures, func(a, b kmsg.ApiVersionsResponseFinalizedFeature) int { return strings.Compare(a.Name, b.Name) })
	return pipeline.Respond(response)
}

func validApiVersionsRequest(request *kmsg.ApiVersionsRequest) bool {
	if request.Version >= 5 && (request.ClusterID == nil) != (request.NodeID == -1) {
		return false // both or none
	}
	return request.Version < 3 || validSoftware(request.ClientSoftwareName) && validSoftware(request.ClientSoftwareVersion)
}

// validSoftware is the rule for names and versions of client software: letters, digits, '-' and
// '.', with a letter or digit at both ends.
func validSoftware(s string) bool {
	for i := range len(s) {
		switch b := s[i]; {
		case 'a' <= b && b <= 'z', 'A' <= b && b <= 'Z', '0' <= b && b <= '9':
		case (b == '-' || b == '.') && i > 0 && i < len(s)-1:
		default:
			return false
		}
	}
	return s != ""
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
func (h *Handlers) supportedFeatures(c *pipeline.Context) []metadata.Feature {
	kafka := c.Kafka()
	if kafka == nil {
		return h.Features
	}
	var features []metadata.Feature
	for _, f := range kafka.Features {
		features = append(features, metadata.Feature{Name: f.Name, Min: f.Min, Max: f.Max})
	}
	return features
}

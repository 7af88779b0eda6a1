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

	"sluice/broker/server"
	"sluice/internal/broker/peer/noderpc"
	"sluice/replication/metadata"
)

func (h *Handlers) apiVersions(c *Context, request *kmsg.ApiVersionsRequest) Reply {
	response := kmsg.NewPtrApiVersionsResponse()
	if !validApiVersionsRequest(request) {
		response.ErrorCode = kerr.InvalidRequest.Code
		return Respond(response)
	}
	if c.origin == originNetwork {
		c.Request.Conn.SetClientSoftware(server.ClientSoftware{Name: request.ClientSoftwareName, Version: request.ClientSoftwareVersion})
	}
	image := h.Controller.Image()
	if request.ClusterID != nil && (*request.ClusterID != image.ClusterID() || request.NodeID != int32(h.NodeID)) {
		response.ErrorCode = kerr.RebootstrapRequired.Code
		return Respond(response)
	}
	for _, row := range h.table {
		if row == nil || isTelemetry(row.key) && !h.Telemetry.Subscribed() {
			continue
		}
		key := kmsg.ApiVersionsResponseApiKey{ApiKey: row.key, MinVersion: row.min, MaxVersion: h.maxVersion(row)}
		if key.MaxVersion >= key.MinVersion {
			response.ApiKeys = append(response.ApiKeys, key)
		}
	}
	response.ApiKeys = limitAPIs(c.kafka(), response.ApiKeys)
	if c.offersNodeCalls(request) {
		response.ApiKeys = append(response.ApiKeys, kmsg.ApiVersionsResponseApiKey{ApiKey: noderpc.Key.Int16()})
	}
	features := c.supportedFeatures()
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
		level = c.shownLevel(feature.Name, level)
		if level == 0 {
			continue
		}
		key := kmsg.ApiVersionsResponseFinalizedFeature{Name: feature.Name, MinVersionLevel: level, MaxVersionLevel: level}
		response.FinalizedFeatures = append(response.FinalizedFeatures, key)
	}
	slices.SortFunc(response.FinalizedFeatures, func(a, b kmsg.ApiVersionsResponseFinalizedFeature) int { return strings.Compare(a.Name, b.Name) })
	return Respond(response)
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

// unsupportedApiVersions builds the version 0 response to an unsupported ApiVersions version.
func unsupportedApiVersions(row *row) kmsg.Response {
	response := kmsg.NewPtrApiVersionsResponse()
	response.ErrorCode = kerr.UnsupportedVersion.Code
	key := kmsg.ApiVersionsResponseApiKey{ApiKey: row.key, MinVersion: row.min, MaxVersion: row.max}
	response.ApiKeys = []kmsg.ApiVersionsResponseApiKey{key}
	return response
}

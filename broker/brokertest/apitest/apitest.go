// Package apitest lets tests send any request in any version, which a Kafka client would not.
package apitest

import (
	"fmt"
	"io"
	"math"
	"reflect"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/node/feature"
	"sluice/protocol/codec"
)

// Sample returns a request in which every list has one entry, every name is "t" and every topic ID
// is topicID.
func Sample(key kmsg.Key, version int16, topicID [16]byte) kmsg.Request {
	request := key.Request()
	var fill func(name string, v reflect.Value)
	fill = func(name string, v reflect.Value) {
		switch kind := v.Kind(); {
		case name == "TopicID" && key != kmsg.Metadata && key != kmsg.DeleteTopics: // these take a name or an ID
			v.Set(reflect.ValueOf(topicID))
		case name == "ResourceType":
			v.SetInt(int64(kmsg.ACLResourceTypeTopic)) // the same number for configs
		case name == "Acks":
			v.SetInt(1)
		case kind == reflect.String:
			v.SetString("t")
		case v.Type() == reflect.TypeFor[*string]():
			v.Set(reflect.ValueOf(new("t")))
		case kind == reflect.Slice && v.Type().Elem().Kind() != reflect.Uint8:
			v.Set(reflect.MakeSlice(v.Type(), 1, 1))
			fill("", v.Index(0))
		case kind == reflect.Struct && name != "UnknownTags":
			if d, ok := v.Addr().Interface().(interface{ Default() }); ok {
				d.Default()
			}
			for field, value := range v.Fields() {
				fill(field.Name, value)
			}
		}
	}
	fill("", reflect.ValueOf(request).Elem())
	request.SetVersion(version)
	return request
}

// Exchange writes a request to a connection and reads its response.
func Exchange(conn io.ReadWriter, request kmsg.Request) (kmsg.Response, error) {
	response := request.ResponseKind()
	if err := codec.Exchange(conn, nil, request, response, math.MaxInt32); err != nil {
		return nil, fmt.Errorf("%T v%d: %w", request, request.GetVersion(), err)
	}
	return response, nil
}

// Register registers a broker that never starts, on a connection to the active controller. It
// supports this build's features and the extra ones, and returns its incarnation ID.
func Register(conn io.ReadWriter, clusterID string, id int32, extra ...string) (incarnation [16]byte, err error) {
	request := kmsg.NewPtrBrokerRegistrationRequest()
	request.Version, request.ClusterID, request.BrokerID = request.MaxVersion(), clusterID, id
	request.IncarnationID, request.LogDirs = [16]byte{1, byte(id)}, [][16]byte{{2, byte(id)}}
	for _, f := range feature.Served() {
		request.Features = append(request.Features, kmsg.BrokerRegistrationRequestFeature{Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max})
	}
	for _, name := range extra {
		request.Features = append(request.Features, kmsg.BrokerRegistrationRequestFeature{Name: name})
	}
	response, err := Exchange(conn, request)
	if err != nil {
		return incarnation, err
	}
	return request.IncarnationID, kerr.ErrorForCode(response.(*kmsg.BrokerRegistrationResponse).ErrorCode)
}

package tests

import (
	"encoding/binary"
	"fmt"
	"io"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest"
)

// arraysIn returns the path of each array in a struct, at any depth.
func arraysIn(t reflect.Type) (paths [][]string) {
	for field := range t.Fields() {
		if field.Type.Kind() != reflect.Slice || field.Type.Elem().Kind() == reflect.Uint8 {
			continue
		}
		paths = append(paths, []string{field.Name})
		if element := field.Type.Elem(); element.Kind() == reflect.Struct {
			for _, inner := range arraysIn(element) {
				paths = append(paths, append([]string{field.Name}, inner...))
			}
		}
	}
	return paths
}

// fillArray gives the array at path that many elements, and each string on the way to it the text.
func fillArray(v reflect.Value, path []string, text string, elements int) {
	for field, value := range v.Fields() {
		switch {
		case field.Type.Kind() == reflect.String:
			value.SetString(text)
		case field.Type == reflect.TypeFor[*string]():
			value.Set(reflect.ValueOf(&text))
		}
	}
	array := v.FieldByName(path[0])
	if len(path) > 1 {
		array.Set(reflect.MakeSlice(array.Type(), 1, 1))
		fillArray(array.Index(0), path[1:], text, elements)
		return
	}
	array.Set(reflect.MakeSlice(array.Type(), elements, elements))
	for i := range elements {
		element := array.Index(i)
		if element.Kind() == reflect.Struct {
			element = element.FieldByName("Partition")
		}
		if element.Kind() == reflect.Int32 {
			element.SetInt(int64(i))
		}
	}
}

// responseBytes returns the size of a request's response, or 0 if the broker closes the connection.
func responseBytes(c *brokertest.Cluster, frame []byte) int {
	conn := c.Dial(c.Addresses()[0])
	defer conn.Close()
	c.Must(conn.Write(frame))
	var size [4]byte
	if _, err := io.ReadFull(conn, size[:]); err != nil {
		return 0
	}
	return int(binary.BigEndian.Uint32(size[:]))
}

func frameOf(key, version int16, path []string, text string, elements int) []byte {
	request := kmsg.RequestForKey(key)
	request.SetVersion(version)
	fillArray(reflect.ValueOf(request).Elem(), path, text, elements)
	if produce, ok := request.(*kmsg.ProduceRequest); ok {
		produce.Acks = 1 // so that there is a response
	}
	return kmsg.NewRequestFormatter().AppendRequest(nil, request, 1)
}

// The broker limits a request by the results that it expects for its elements. No API may exceed that,
// for example by quoting a group's name for each partition.
func TestResponses_GrowNoFasterThanExpected(t *testing.T) {
	t.Parallel()
	const elements, resultBytes = 200, 256
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		c.CreateTopic("t", 1)
		check := func(key, version int16, path []string, name string) {
			most := resultBytes
			if len(path) > 1 {
				most += len(name)
			}
			frame := frameOf(key, version, path, name, elements)
			if each := (responseBytes(c, frame) - 2*len(frame)) / elements; each > most {
				t.Errorf("%s v%d, with names of %d bytes: %d bytes for each of %v", kmsg.NameForKey(key), version, len(name), each, path)
			}
		}
		for key := range int16(kmsg.MaxKey + 1) {
			sample := kmsg.RequestForKey(key)
			for _, path := range arraysIn(reflect.TypeOf(sample).Elem()) {
				for version := range sample.MaxVersion() + 1 {
					check(key, version, path, "t")
					check(key, version, path, strings.Repeat("x", 2000))
				}
			}
		}
	})
}

func TestResponses_AreLimitedBeforeTheyAreBuilt(t *testing.T) {
	t.Parallel()
	partitions := []string{"Topics", "Partitions"}
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		for _, key := range []kmsg.Key{kmsg.OffsetFetch, kmsg.ElectLeaders, kmsg.AlterPartitionAssignments, kmsg.DescribeProducers} {
			for nameBytes, served := range map[int]bool{249: true, 20_000: false} {
				frame := frameOf(int16(key), 0, partitions, strings.Repeat("x", nameBytes), 10_000)
				if size := responseBytes(c, frame); (size > 0) != served {
					t.Errorf("%s, with a name of %d bytes: a response of %d bytes", key.Name(), nameBytes, size)
				}
			}
		}
	})
}

func TestResponses_OfARepeatedTransactionAreLimited(t *testing.T) {
	t.Parallel()
	topic := strings.Repeat("x", 249)
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		var records []*kgo.Record
		for i := range 100 {
			records = append(records, &kgo.Record{Topic: fmt.Sprint(topic[3:], i)})
			c.CreateTopic(records[i].Topic, 1)
		}
		client := c.Client(kgo.TransactionalID("large"))
		c.Must(client.BeginTransaction())
		c.Must(client.ProduceSync(c.Context(), records...).FirstErr())
		for times, served := range map[int]bool{10: true, 4000: false} {
			request := &kmsg.DescribeTransactionsRequest{TransactionalIDs: slices.Repeat([]string{"large"}, times)}
			if size := responseBytes(c, kmsg.NewRequestFormatter().AppendRequest(nil, request, 1)); (size > 0) != served {
				t.Errorf("%d times: a response of %d bytes", times, size)
			}
		}
	})
}

// A response with the groups that fit would show the others without offsets, and their consumers would reset.
func TestResponses_OfARepeatedGroupAreLimited(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		c.CreateTopic("t", 10)
		var offsets kadm.Offsets
		for partition := range int32(10) {
			offsets.Add(kadm.Offset{Topic: "t", Partition: partition, LeaderEpoch: -1, Metadata: strings.Repeat("x", 4000)})
		}
		c.Must(kadm.NewClient(c.Client()).CommitAllOffsets(c.Context(), "large", offsets))
		for times, served := range map[int]bool{10: true, 4000: false} {
			request := &kmsg.OffsetFetchRequest{Version: 8, Groups: slices.Repeat([]kmsg.OffsetFetchRequestGroup{{Group: "large"}}, times)}
			if size := responseBytes(c, kmsg.NewRequestFormatter().AppendRequest(nil, request, 1)); (size > 0) != served {
				t.Errorf("%d times: a response of %d bytes", times, size)
			}
		}
	})
}

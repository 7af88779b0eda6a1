package demo

import (
	"context"
	"fmt"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schemas"
)

// shipmentSchemas are two versions, so that the console has a difference to show.
var shipmentSchemas = []schemas.Definition{
	{Type: schema.Avro, Text: `{"type": "record", "name": "Shipment", "namespace": "shop", "fields": [
		{"name": "customer", "type": "string"},
		{"name": "status", "type": {"type": "enum", "name": "Status", "symbols": ["PACKED", "SHIPPED"]}},
		{"name": "weight_grams", "type": "int"}]}`},
	{Type: schema.Avro, Text: `{"type": "record", "name": "Shipment", "namespace": "shop", "fields": [
		{"name": "customer", "type": "string"},
		{"name": "status", "type": {"type": "enum", "name": "Status", "symbols": ["PACKED", "SHIPPED", "DELIVERED"]}},
		{"name": "weight_grams", "type": "long"},
		{"name": "carrier", "type": "string", "default": "post"}]}`},
}

var stockSchemas = []schemas.Definition{{Type: schema.Protobuf, Text: `syntax = "proto3";
package shop;

message Stock {
  string item = 1;
  int32 quantity = 2;
  repeated string warehouses = 3;
}`}}

// An encoder turns a stream's JSON into a record's value.
type encoder func(document []byte) ([]byte, error)

// newEncoder registers the schemas of a stream, and encodes with the last. A stream without schemas
// keeps its JSON.
func newEncoder(ctx context.Context, registry *schemas.Client, s stream) (encoder, error) {
	if len(s.schemas) == 0 {
		return func(document []byte) ([]byte, error) { return document, nil }, nil
	}
	subject := schemas.Value.Subject(s.name)
	for _, definition := range s.schemas {
		if _, err := registry.Register(ctx, subject, definition, false); err != nil {
			return nil, fmt.Errorf("registering %s: %w", subject, err)
		}
	}
	latest, err := schemas.NewCodec(registry).Encoder(ctx, schemas.Choice{Subject: subject})
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", subject, err)
	}
	_, err = latest.Encode([]byte(s.value("customer"))) // so that a mismatch fails the start
	return latest.Encode, err
}

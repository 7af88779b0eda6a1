"""confluent-kafka-python. Usage: python_client.py write|read JOB; clients_test.go describes both."""

import json
import sys
from pathlib import Path

from confluent_kafka import Consumer, Producer, TopicPartition
from confluent_kafka.schema_registry import (
    Schema,
    SchemaReference,
    SchemaRegistryClient,
    header_schema_id_serializer,
)
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import ProtobufDeserializer, ProtobufSerializer
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import descriptor_pb2, json_format, message_factory

job = json.loads(sys.argv[2])
registry = SchemaRegistryClient({"url": job["registry"]})
kafka = {"bootstrap.servers": job["bootstrap"]}


def message_class(version):
    files = descriptor_pb2.FileDescriptorSet.FromString(Path(version["descriptors"]).read_bytes())
    return message_factory.GetMessages(files.file)["shop.Order"]


def serialize(version, context):
    conf = {"schema.id.serializer": header_schema_id_serializer} if job["header"] else {}
    if job["type"] == "PROTOBUF":
        order = message_class(version)
        return ProtobufSerializer(order, registry, conf)(json_format.ParseDict(version["document"], order()), context)
    schema = Schema(version["text"], job["type"], [SchemaReference(**r) for r in job["references"]])
    if job["type"] == "AVRO":
        return AvroSerializer(registry, schema, conf=conf)(version["document"], context)
    return JSONSerializer(schema, registry, conf=conf)(version["document"], context)


def deserialize(value, context):
    if job["type"] == "PROTOBUF":
        order = ProtobufDeserializer(message_class(job["versions"][1]), None, registry)(value, context)
        return json_format.MessageToDict(order)
    if job["type"] == "AVRO":
        return AvroDeserializer(registry)(value, context)
    return JSONDeserializer(None, schema_registry_client=registry)(value, context)


def write():
    producer = Producer(kafka)
    for version in job["versions"]:
        context = SerializationContext(job["topic"], MessageField.VALUE, [])
        try:
            producer.produce(job["topic"], serialize(version, context), headers=context.headers)
        except SchemaRegistryError as error:
            print("refused", error.http_status_code)
    assert producer.flush(60) == 0


def read():
    consumer = Consumer({**kafka, "group.id": job["topic"]})
    consumer.assign([TopicPartition(job["topic"], 0, 0)])
    for message in consumer.consume(job["records"], 60):
        context = SerializationContext(job["topic"], MessageField.VALUE, message.headers())
        print(json.dumps(deserialize(message.value(), context)))
    consumer.close()


{"write": write, "read": read}[sys.argv[1]]()

"""pykafka; BROKER_VERSION selects the message format. Each round resumes from the previous round's commit."""

import os
from itertools import islice

from pykafka import KafkaClient
from pykafka.common import CompressionType

end = 0
version = os.environ["BROKER_VERSION"]
client = KafkaClient(os.environ["BOOTSTRAP"], broker_version=version)
topic = client.topics[os.environ["TOPIC"]]
for codec in ("NONE", "GZIP", "SNAPPY", "LZ4"):
    want = [(end + i, b"k%d" % i, f"{version} {codec} {i}".encode()) for i in range(200)]
    with topic.get_producer(compression=getattr(CompressionType, codec), linger_ms=50) as producer:
        for _, key, value in want:
            producer.produce(value, partition_key=key)
    end += len(want)
    assert topic.latest_available_offsets()[0].offset == [end]

    consumer = topic.get_simple_consumer(os.environ["GROUP"].encode(), consumer_timeout_ms=60000)
    got = [(m.offset, m.partition_key, m.value) for m in islice(consumer, len(want))]
    assert got == want, (version, codec, got[:3])
    consumer.commit_offsets()
    consumer.stop()
    print(version, codec)

member = topic.get_balanced_consumer(os.environ["GROUP"].encode() + b"-2", managed=True, consumer_timeout_ms=60000)
assert [m.offset for m in islice(member, end)] == list(range(end))
member.stop()
print("OK")

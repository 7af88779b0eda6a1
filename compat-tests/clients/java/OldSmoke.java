import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

/** Client 0.10.2, which has no admin API. Each round resumes from the previous round's commit. */
public class OldSmoke {
    static final String BOOTSTRAP = System.getenv("BOOTSTRAP"), TOPIC = System.getenv("TOPIC");
    static final long START = System.currentTimeMillis();

    public static void main(String[] args) {
        long next = 0;
        for (String codec : System.getenv("CODECS").split(",")) {
            produce(codec, next, next + 2500);
            consume(next, next + 2500);
            next += 2500;
            System.out.println(codec);
        }
        System.out.println("OK");
    }

    static void produce(String codec, long from, long to) {
        Map<String, Object> config = Map.of("bootstrap.servers", BOOTSTRAP, "acks", "all", "compression.type", codec);
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            for (long i = from; i < to; i++) {
                producer.send(new ProducerRecord<>(TOPIC, 0, START + i, "k" + i, "v" + i));
            }
        }
    }

    static void consume(long from, long to) {
        // The fetch limit is below the batch size, so the broker must split batches.
        Map<String, Object> config = Map.of("bootstrap.servers", BOOTSTRAP, "group.id", System.getenv("GROUP"),
            "auto.offset.reset", "earliest", "enable.auto.commit", false,
            "max.partition.fetch.bytes", 4096, "fetch.max.wait.ms", 50);
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            var partition = new TopicPartition(TOPIC, 0);
            expect(to, consumer.endOffsets(List.of(partition)).get(partition));
            expect(from + 7, consumer.offsetsForTimes(Map.of(partition, START + from + 7)).get(partition).offset());
            consumer.subscribe(List.of(TOPIC));
            for (long i = from; i < to; ) {
                for (var r : consumer.poll(1000)) {
                    expect(List.of(i, START + i, "k" + i, "v" + i), List.of(r.offset(), r.timestamp(), r.key(), r.value()));
                    i++;
                }
            }
            consumer.commitSync();
        }
    }

    static void expect(Object want, Object got) {
        if (!want.equals(got)) throw new AssertionError("got " + got + ", want " + want);
    }
}

import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Writes two orders and reads them in a consumer group. See docs/start/first-application.md. */
public class Orders {
    public static void main(String[] args) throws Exception {
        String bootstrap = System.getenv().getOrDefault("BOOTSTRAP", "localhost:9092");
        List<String> items = List.of("tea", "coffee");

        Map<String, Object> config = Map.of("bootstrap.servers", bootstrap);
        try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
            for (String item : items) {
                producer.send(new ProducerRecord<>("orders", "alice", item)).get();
            }
        }

        config = Map.of("bootstrap.servers", bootstrap, "group.id", "billing", "auto.offset.reset", "earliest");
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("orders"));
            int read = 0;
            while (read < items.size()) {
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    System.out.printf("offset %d: %s ordered %s%n", record.offset(), record.key(), record.value());
                    read++;
                }
            }
            consumer.commitSync();
        }
    }
}

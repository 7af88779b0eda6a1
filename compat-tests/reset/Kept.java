import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

/** Follows the commands of clear_test.go with Kafka's own clients. */
public class Kept {
    public static void main(String[] args) throws Exception {
        String bootstrap = System.getenv("BOOTSTRAP"), topic = System.getenv("TOPIC");
        TopicPartition partition = new TopicPartition(topic, 0);
        Map<String, Object> reading = Map.of("bootstrap.servers", bootstrap, "group.id", topic, "group.protocol", args[0],
            "auto.offset.reset", "none", "isolation.level", "read_committed", "fetch.max.wait.ms", "100");
        try (var producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", bootstrap), new StringSerializer(), new StringSerializer());
             var transactional = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", bootstrap, "transactional.id", topic), new StringSerializer(), new StringSerializer());
             var consumer = new KafkaConsumer<>(reading, new StringDeserializer(), new StringDeserializer())) {
            transactional.initTransactions();
            consumer.subscribe(List.of(topic));
            for (Scanner lines = new Scanner(System.in); lines.hasNextLine(); ) {
                String[] command = lines.nextLine().split(" ");
                List<String> read = new ArrayList<>();
                switch (command[0]) {
                    case "send" -> producer.send(new ProducerRecord<>(topic, command[1])).get();
                    case "begin" -> transactional.beginTransaction();
                    case "add" -> transactional.send(new ProducerRecord<>(topic, command[1])).get();
                    case "commit" -> transactional.commitTransaction();
                    case "rewind" -> {
                        consumer.seek(partition, 0);
                        // As Kafka Streams restores a store: until the position is at the end.
                        long end = consumer.endOffsets(List.of(partition)).get(partition);
                        while (consumer.position(partition) < end) consumer.poll(Duration.ofMillis(100)).forEach(r -> read.add(r.value()));
                    }
                    case "read" -> {
                        while (!read.contains(command[1])) consumer.poll(Duration.ofMillis(100)).forEach(r -> read.add(r.value()));
                        consumer.commitSync();
                    }
                    default -> throw new IllegalArgumentException(command[0]);
                }
                System.out.println(String.join(" ", read));
            }
        }
    }
}

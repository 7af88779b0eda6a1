import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.Scanner;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** The Java application of TestEvents. application_test.go describes its input and output. */
public class Events {
    static final String BOOTSTRAP = System.getenv("BOOTSTRAP");
    static final String TOPIC = System.getenv("TOPIC");
    static final String TRANSACTIONAL_ID = System.getenv("TRANSACTIONAL_ID");
    static final int PARTITIONS = Integer.parseInt(System.getenv("PARTITIONS"));
    static final List<Future<?>> RESULTS = new ArrayList<>();

    static void consume() {
        Map<String, Object> config = Map.of("bootstrap.servers", BOOTSTRAP, "group.id", TOPIC,
            "group.protocol", System.getenv().getOrDefault("GROUP_PROTOCOL", "classic"),
            "auto.offset.reset", "earliest", "isolation.level", "read_committed");
        var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new ByteArrayDeserializer());
        consumer.subscribe(List.of(TOPIC));
        while (true) {
            try {
                consumer.poll(Duration.ofSeconds(1)).forEach(r -> System.out.println("read " + r.key()));
            } catch (KafkaException | IllegalStateException e) { // 4.4 can throw the latter at a new cluster ID
                System.err.println(e);
            }
        }
    }

    static void start(KafkaProducer<String, byte[]> producer, int first, int count, int size) {
        for (int key = first; key < first + count; key++) {
            var value = new byte[size];
            new Random().nextBytes(value);
            RESULTS.add(producer.send(new ProducerRecord<>(TOPIC, key % PARTITIONS, String.valueOf(key), value)));
        }
    }

    static void await(KafkaProducer<String, byte[]> producer) throws Exception {
        var results = List.copyOf(RESULTS);
        RESULTS.clear();
        producer.flush();
        for (var result : results) {
            result.get();
        }
    }

    public static void main(String[] args) {
        var config = new HashMap<String, Object>(Map.of("bootstrap.servers", BOOTSTRAP));
        if (TRANSACTIONAL_ID != null) {
            config.put("transactional.id", TRANSACTIONAL_ID);
        }
        var producer = new KafkaProducer<>(config, new StringSerializer(), new ByteArraySerializer());
        if (TRANSACTIONAL_ID != null) {
            producer.initTransactions();
        }
        new Thread(Events::consume).start();
        var input = new Scanner(System.in);
        while (input.hasNext()) {
            try {
                switch (input.next()) {
                    case "start" -> start(producer, input.nextInt(), input.nextInt(), input.nextInt());
                    case "wait" -> await(producer);
                    case "begin" -> producer.beginTransaction();
                    case "commit" -> producer.commitTransaction();
                    case "abort" -> producer.abortTransaction();
                    default -> throw new IllegalArgumentException("unknown command");
                }
                System.out.println("ok");
            } catch (Exception e) {
                System.out.println("failed " + e);
            }
        }
        System.exit(0);
    }
}

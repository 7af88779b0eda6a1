import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * Processes the jobs of a queue with Apache Kafka's client.
 *
 * <pre>
 * mvn -q dependency:copy-dependencies
 * java -cp 'target/dependency/*' Worker.java localhost:9092 jobs
 * </pre>
 */
public class Worker {
    public static void main(String[] args) throws InterruptedException {
        if (args.length < 2) {
            System.err.println("usage: Worker BOOTSTRAP QUEUE [TOPIC]");
            System.exit(2);
        }
        Map<String, Object> config = Map.of(
                "bootstrap.servers", args[0], "group.id", args[1], "share.acknowledgement.mode", "explicit",
                // A job's lock runs from its fetch, so take only what can be finished within one lock.
                "max.poll.records", 1, "share.acquire.mode", "record_limit");
        try (var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(args[args.length - 1]));
            while (true) {
                // Each poll sends the acknowledgements of the one before.
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    consumer.acknowledge(record, process(String.valueOf(record.value()), record.deliveryCount().orElseThrow()));
                }
            }
        }
    }

    /** Stands for the real work. */
    static AcknowledgeType process(String job, int attempt) throws InterruptedException {
        System.out.println(job + " attempt " + attempt);
        if (job.startsWith("slow")) {
            Thread.sleep(1000);
        }
        if (job.startsWith("invalid")) {
            return AcknowledgeType.REJECT; // to the dead-letter topic
        }
        if (job.startsWith("flaky") && attempt < 3) {
            return AcknowledgeType.RELEASE; // again after the back-off
        }
        return AcknowledgeType.ACCEPT;
    }
}

import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** A worker of queue q at the client's defaults. Each job is its duration in milliseconds. */
public class DefaultWorker {
    public static void main(String[] args) throws InterruptedException {
        Map<String, Object> config = Map.of("bootstrap.servers", args[0], "group.id", "q");
        try (var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("q"));
            while (true) {
                for (var job : consumer.poll(Duration.ofSeconds(1))) {
                    System.out.println("ran " + job.value() + " ms");
                    Thread.sleep(Long.parseLong(job.value()));
                }
            }
        }
    }
}

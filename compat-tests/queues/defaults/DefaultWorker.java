import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.serialization.StringDeserializer;

/** A worker of queue q at the client's defaults. See defaultQueue for its jobs and its output. */
public class DefaultWorker {
    public static void main(String[] args) throws InterruptedException {
        Map<String, Object> config = Map.of("bootstrap.servers", args[0], "group.id", "q");
        try (var consumer = new KafkaShareConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("q"));
            while (true) {
                var jobs = consumer.poll(Duration.ofSeconds(1));
                for (var job : jobs) {
                    System.out.println("ran " + job.value() + " at " + System.currentTimeMillis());
                    Thread.sleep(Long.parseLong(job.value().split(",")[0]) * Long.parseLong(args[1]));
                }
                if (!jobs.isEmpty()) {
                    System.out.println("finished at " + System.currentTimeMillis());
                }
            }
        }
    }
}

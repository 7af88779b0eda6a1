import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Future;
import java.util.concurrent.FutureTask;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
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
    public static void main(String[] args) throws InterruptedException, ExecutionException {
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
            Job job = null; // the one that is running
            while (true) {
                // Each poll sends the acknowledgements of the one before, and returns a renewed job again.
                for (var record : consumer.poll(Duration.ofSeconds(1))) {
                    if (job == null || !job.is(record)) {
                        job = Job.start(record);
                    }
                    int waitMs = Math.min(consumer.acquisitionLockTimeoutMs().orElseThrow() / 3, 10_000);
                    try {
                        consumer.acknowledge(record, job.result().get(waitMs, TimeUnit.MILLISECONDS));
                        job = null;
                    } catch (TimeoutException stillRunning) {
                        consumer.acknowledge(record, AcknowledgeType.RENEW);
                        // Sent by a poll, the renewal would fetch another job, whose lock the worker does not renew.
                        consumer.commitSync();
                    }
                }
            }
        }
    }

    /** A job runs in a thread of its own, so that the worker can go on polling and renew its lock. */
    record Job(int partition, long offset, Future<AcknowledgeType> result) {
        static Job start(ConsumerRecord<String, String> record) {
            var task = new FutureTask<>(() -> process(String.valueOf(record.value()), record.deliveryCount().orElseThrow()));
            new Thread(task).start();
            return new Job(record.partition(), record.offset(), task);
        }

        boolean is(ConsumerRecord<String, String> record) {
            return record.partition() == partition && record.offset() == offset;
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

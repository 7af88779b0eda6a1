import java.io.*;
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.*;

/** The Java reader of TestRandomLogs, for every version of the client. logs_read_test.go describes its input and output. */
public class Read {
    /** Client 0.10 has only poll(long), and its position does not pass a transaction marker. */
    static final boolean OLD = Arrays.stream(KafkaConsumer.class.getMethods())
        .noneMatch(m -> Arrays.asList(m.getParameterTypes()).contains(Duration.class));

    public static void main(String[] args) {
        ExecutorService pool = Executors.newFixedThreadPool(6);
        new BufferedReader(new InputStreamReader(System.in)).lines().forEach(line -> pool.execute(() -> {
            try {
                System.out.println(read(line.split(" ")));
            } catch (Throwable failure) {
                System.err.println(line);
                failure.printStackTrace();
                System.exit(1);
            }
        }));
        pool.shutdown();
    }

    static String read(String[] fields) throws ReflectiveOperationException {
        Map<String, Object> config = new HashMap<>(Map.of("client.id", fields[0], "bootstrap.servers", fields[1],
            "isolation.level", fields[3], "fetch.max.wait.ms", 50, "enable.auto.commit", false, "auto.offset.reset", "none"));
        if (!fields[4].equals("0")) config.put("max.partition.fetch.bytes", fields[4]);
        TopicPartition partition = new TopicPartition(fields[2], 0);
        long end = OLD ? Long.parseLong(fields[6]) + 1 : Long.parseLong(fields[7]);
        StringBuilder output = new StringBuilder(fields[0]);
        try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new ByteArrayDeserializer())) {
            consumer.assign(List.of(partition));
            consumer.seek(partition, Long.parseLong(fields[5]));
            for (int pollsAtEnd = 0; pollsAtEnd < 4; ) {
                for (var r : poll(consumer)) {
                    output.append(" " + r.offset() + ":" + r.key() + ":" + (r.value() == null ? -1 : r.value().length));
                }
                if (consumer.position(partition) >= end) pollsAtEnd++;
            }
        }
        return output.toString();
    }

    @SuppressWarnings("unchecked")
    static ConsumerRecords<String, byte[]> poll(KafkaConsumer<String, byte[]> consumer) throws ReflectiveOperationException {
        return (ConsumerRecords<String, byte[]>) KafkaConsumer.class.getMethod("poll", OLD ? long.class : Duration.class)
            .invoke(consumer, OLD ? (Object) 50L : Duration.ofMillis(50));
    }
}

import java.util.Properties;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

/** A writer of the cluster's history with Kafka's own client: what clients_test.go does in Go, and programs_test.go reads. */
public class Writer {
    public static void main(String[] args) throws Exception {
        String topic = args[1], writer = args[2];
        int partitions = Integer.parseInt(args[3]), burst = Integer.parseInt(args[4]), intervalMs = Integer.parseInt(args[5]), buffered = Integer.parseInt(args[6]);
        AtomicBoolean ending = new AtomicBoolean();
        Thread input = new Thread(() -> {
            try {
                while (System.in.read() >= 0) { }
            } catch (java.io.IOException e) {
                System.err.println("standard input: " + e);
            }
            ending.set(true);
        });
        input.setDaemon(true);
        input.start();

        Properties p = new Properties();
        p.put("bootstrap.servers", args[0]);
        if (System.getenv("SECURE_CA") != null) {
            p.put("security.protocol", "SASL_SSL");
            p.put("ssl.truststore.type", "PEM");
            p.put("ssl.truststore.location", System.getenv("SECURE_CA"));
            p.put("ssl.endpoint.identification.algorithm", "");
            p.put("sasl.mechanism", "PLAIN");
            p.put("sasl.jaas.config", "org.apache.kafka.common.security.plain.PlainLoginModule required username=app password=secret;");
        }
        p.put("key.serializer", StringSerializer.class.getName());
        p.put("value.serializer", StringSerializer.class.getName());
        p.put("acks", "all");
        p.put("enable.idempotence", "true");
        String timeoutMs = System.getenv().getOrDefault("REQUEST_TIMEOUT_MS", "5000");
        if (!timeoutMs.equals("default")) {
            p.put("request.timeout.ms", timeoutMs);
        }
        p.put("delivery.timeout.ms", "2147483647");
        p.put("max.block.ms", "600000");
        p.put("reconnect.backoff.max.ms", "500");
        AtomicInteger waiting = new AtomicInteger();
        int[] next = new int[partitions];
        try (KafkaProducer<String, String> producer = new KafkaProducer<>(p)) {
            for (; !ending.get(); Thread.sleep(intervalMs)) {
                for (int partition = 0; partition < partitions; partition++) {
                    for (int i = 0; i < burst && waiting.get() < buffered; i++) {
                        int number = next[partition]++, to = partition;
                        waiting.incrementAndGet();
                        producer.send(new ProducerRecord<>(topic, to, null, writer + "/" + number), (metadata, e) -> {
                            waiting.decrementAndGet();
                            System.out.println(e == null ? "acked " + to + " " + metadata.offset() + " " + number : "failed " + to + " " + number + " " + e);
                        });
                    }
                }
            }
            producer.flush();
        }
        System.out.println("done");
    }
}

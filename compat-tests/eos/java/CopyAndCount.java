import java.util.Map;
import java.util.Properties;
import java.util.concurrent.CountDownLatch;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.*;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;
import org.apache.kafka.streams.kstream.Repartitioned;
import org.apache.kafka.streams.processor.api.Processor;
import org.apache.kafka.streams.processor.api.ProcessorContext;
import org.apache.kafka.streams.processor.api.Record;
import org.apache.kafka.streams.state.*;

/**
 * One instance of a Streams application that processes exactly once. Each record goes through a repartition topic to a counter for its bucket, which is
 * kept in a store with a changelog, and comes out as "NUMBER COUNT". An input that is processed twice is in the output twice or leaves a count out.
 */
public class CopyAndCount {
    static final int BUCKETS = 10;

    static class Counter implements Processor<String, String, String, String> {
        private ProcessorContext<String, String> context;
        private KeyValueStore<String, Long> counts;

        @Override public void init(ProcessorContext<String, String> context) {
            this.context = context;
            counts = context.getStateStore("counts");
        }

        @Override public void process(Record<String, String> record) {
            Long before = counts.get(record.key());
            long count = before == null ? 1 : before + 1;
            counts.put(record.key(), count);
            context.forward(record.withValue(record.value() + " " + count));
        }
    }

    public static void main(String[] args) throws Exception {
        Properties p = new Properties();
        p.putAll(Map.of(
            "bootstrap.servers", System.getenv("BOOTSTRAP"), "application.id", System.getenv("APPLICATION"), "state.dir", System.getenv("STATE"),
            "processing.guarantee", System.getenv("GUARANTEE"), "commit.interval.ms", "100", "num.stream.threads", "2",
            "consumer.auto.offset.reset", "earliest", "consumer.session.timeout.ms", "6000", "consumer.heartbeat.interval.ms", "1000"));
        p.put("producer.transaction.timeout.ms", "10000");
        if (args.length > 0) {
            p.put("group.protocol", args[0]);
            p.remove("consumer.session.timeout.ms"); // the broker sets both
            p.remove("consumer.heartbeat.interval.ms");
        }
        p.put("default.key.serde", Serdes.StringSerde.class);
        p.put("default.value.serde", Serdes.StringSerde.class);

        StreamsBuilder builder = new StreamsBuilder();
        builder.addStateStore(Stores.keyValueStoreBuilder(Stores.persistentKeyValueStore("counts"), Serdes.String(), Serdes.Long()));
        builder.<String, String>stream(System.getenv("INPUT"))
            .selectKey((key, number) -> "bucket-" + Integer.parseInt(number) % BUCKETS)
            .repartition(Repartitioned.<String, String>as("by-bucket").withNumberOfPartitions(4))
            .process(Counter::new, "counts")
            .to(System.getenv("OUTPUT"));

        KafkaStreams streams = new KafkaStreams(builder.build(), p);
        CountDownLatch ended = new CountDownLatch(1);
        streams.setUncaughtExceptionHandler(e -> {
            System.err.println("a stream thread ended, another takes its place: " + e);
            return StreamThreadExceptionResponse.REPLACE_THREAD;
        });
        streams.setStateListener((now, before) -> {
            System.err.println(System.currentTimeMillis() + " state " + now);
            if (now == KafkaStreams.State.NOT_RUNNING || now == KafkaStreams.State.ERROR) ended.countDown();
        });
        Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
        streams.start();
        ended.await();
    }
}

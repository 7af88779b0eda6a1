import java.util.Properties;
import org.apache.kafka.common.errors.InvalidTxnStateException;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse;

/** Copies a topic exactly once. Arguments: input topic, output topic, then KEY=VALUE configs. */
public final class Copy {
    private Copy() {}

    public static void main(String[] args) {
        Properties configs = new Properties();
        configs.put("processing.guarantee", "exactly_once_v2");
        configs.put("default.key.serde", Serdes.StringSerde.class);
        configs.put("default.value.serde", Serdes.StringSerde.class);
        for (int i = 2; i < args.length; i++) {
            String[] pair = args[i].split("=", 2);
            configs.put(pair[0], pair[1]);
        }
        StreamsBuilder builder = new StreamsBuilder();
        builder.stream(args[0]).to(args[1]);
        KafkaStreams streams = new KafkaStreams(builder.build(), configs);
        // A deposed Kafka coordinator can reject a valid commit. Streams recovers from PRODUCER_FENCED
        // by itself, but not from INVALID_TXN_STATE.
        streams.setUncaughtExceptionHandler(e -> e.getCause() instanceof InvalidTxnStateException
                ? StreamThreadExceptionResponse.REPLACE_THREAD
                : StreamThreadExceptionResponse.SHUTDOWN_CLIENT);
        Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
        streams.start();
    }
}

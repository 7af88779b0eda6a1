package sluice.spring;

import java.io.IOException;
import java.io.StringReader;
import java.io.UncheckedIOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.function.UnaryOperator;
import java.util.stream.IntStream;
import org.springframework.core.io.DefaultResourceLoader;
import org.springframework.core.io.support.PropertiesLoaderUtils;
import org.springframework.util.ClassUtils;
import sluice.Broker;

/**
 * What an {@link EmbeddedSluice} starts.
 *
 * @param embedded the EmbeddedKafkaBroker, or null without that interface; naming its type would make spring-kafka-test mandatory
 * @param properties tell clients the addresses
 */
record Cluster(Broker broker, Object embedded, Map<String, Object> properties) implements AutoCloseable {
    static final String BOOTSTRAP_SERVERS = "spring.kafka.bootstrap-servers";
    static final String EMBEDDED_BROKERS = "spring.embedded.kafka.brokers";

    /** Spring Boot prefers the properties of these to the common ones. */
    private static final List<String> CLIENTS = List.of("spring.kafka.producer", "spring.kafka.consumer", "spring.kafka.streams");

    /** Spring Cloud Stream prefers the properties of these to Spring Boot's. */
    private static final List<String> BINDERS = List.of("spring.cloud.stream.kafka.binder", "spring.cloud.stream.kafka.streams.binder");
    private static final List<String> BINDER_CONFIGS = List.of("configuration", "producer-properties", "consumer-properties");

    static Cluster start(EmbeddedSluice options, UnaryOperator<String> resolve) {
        String[] topics = Arrays.stream(options.topics()).map(resolve).distinct().toArray(String[]::new);
        Broker broker = new Broker(options.count(), settings(options, resolve));
        try {
            // Kafka's admin client would take longer at its first use than the broker takes to start. The set-up file may
            // have created some of the topics.
            broker.createMissingTopics(options.partitions(), options.count(), Duration.ofSeconds(options.adminTimeout()), topics);
            Object embedded = hasEmbeddedKafkaBroker() ? SluiceKafkaBroker.create(broker, options, topics) : null;
            return new Cluster(broker, embedded, properties(broker, options));
        } catch (RuntimeException | LinkageError e) {
            broker.close();
            throw e;
        }
    }

    @Override
    public void close() { broker.close(); }

    private static boolean hasEmbeddedKafkaBroker() {
        try {
            // Before spring-kafka-test 3.1 it is a class, which starts Kafka.
            return ClassUtils.forName("org.springframework.kafka.test.EmbeddedKafkaBroker", Cluster.class.getClassLoader()).isInterface();
        } catch (ClassNotFoundException e) {
            return false;
        }
    }

    private static Map<String, Object> properties(Broker broker, EmbeddedSluice options) {
        Map<String, Object> properties = new HashMap<>();
        for (String name : options.bootstrapServersProperty()) {
            properties.put(name.isBlank() ? BOOTSTRAP_SERVERS : name, broker.bootstrapServers());
        }
        properties.put(EMBEDDED_BROKERS, broker.bootstrapServers());
        if (properties.containsKey(BOOTSTRAP_SERVERS)) {
            // Otherwise a client with an address of its own in application.yml would write to that cluster.
            CLIENTS.forEach(client -> properties.put(client + ".bootstrap-servers", broker.bootstrapServers()));
            BINDERS.forEach(binder -> properties.put(binder + ".brokers", broker.bootstrapServers()));
        }
        if (options.schemaRegistry()) {
            properties.put("spring.kafka.properties.schema.registry.url", broker.schemaRegistryUrl());
            CLIENTS.forEach(client -> properties.put(client + ".properties.schema.registry.url", broker.schemaRegistryUrl()));
            for (String binder : BINDERS) {
                BINDER_CONFIGS.forEach(configs -> properties.put(binder + "." + configs + ".schema.registry.url", broker.schemaRegistryUrl()));
            }
        }
        return properties;
    }

    private static String[] settings(EmbeddedSluice options, UnaryOperator<String> resolve) {
        List<String> settings = new ArrayList<>();
        Properties configs = configs(options, resolve);
        configs.stringPropertyNames().forEach(key -> settings.add(Broker.lenient(key, configs.getProperty(key))));
        int port = firstPort(options);
        // As with @EmbeddedKafka, the config wins over the attribute.
        if (port != 0 && !configs.containsKey("listeners")) settings.add(Broker.port(port));
        String version = resolve.apply(options.kafkaVersion());
        if (!version.isEmpty()) settings.add(Broker.kafkaVersion(version));
        String init = resolve.apply(options.init());
        if (!init.isEmpty()) settings.add(Broker.init(init));
        if (options.schemaRegistry()) settings.add(Broker.SCHEMA_REGISTRY);
        return settings.toArray(String[]::new);
    }

    private static int firstPort(EmbeddedSluice options) {
        int[] ports = options.ports();
        if (Arrays.stream(ports).allMatch(port -> port == 0)) return 0;
        if (!Arrays.equals(ports, IntStream.range(ports[0], ports[0] + options.count()).toArray()) || ports[0] == 0) {
            throw new IllegalArgumentException("ports must be 0, or one for each of the " + options.count() + " nodes and consecutive, not "
                + Arrays.toString(ports));
        }
        return ports[0];
    }

    private static Properties configs(EmbeddedSluice options, UnaryOperator<String> resolve) {
        Properties configs = new Properties();
        configs.setProperty("num.partitions", String.valueOf(options.partitions()));
        try {
            String location = resolve.apply(options.brokerPropertiesLocation());
            if (!location.isBlank()) {
                Properties file = PropertiesLoaderUtils.loadProperties(new DefaultResourceLoader().getResource(location));
                file.stringPropertyNames().forEach(key -> configs.setProperty(key, resolve.apply(file.getProperty(key))));
            }
            for (String line : options.brokerProperties()) configs.load(new StringReader(resolve.apply(line)));
        } catch (IOException e) {
            throw new UncheckedIOException("cannot read brokerPropertiesLocation", e);
        }
        // @EmbeddedKafka's KRaft broker defines these two listener names, so tests use them without a definition.
        String listeners = configs.getProperty("listeners", "");
        if (listeners.contains("CONTROLLER:")) configs.putIfAbsent("controller.listener.names", "CONTROLLER");
        if (listeners.contains("EXTERNAL:") && !configs.containsKey("listener.security.protocol.map")) {
            configs.setProperty("listener.security.protocol.map", "EXTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT");
            configs.putIfAbsent("inter.broker.listener.name", "EXTERNAL");
        }
        return configs;
    }
}

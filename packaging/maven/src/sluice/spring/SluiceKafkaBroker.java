package sluice.spring;

import java.time.Duration;
import java.time.Instant;
import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.common.TopicPartition;
import org.springframework.kafka.test.EmbeddedKafkaBroker;
import sluice.Broker;

/** A running broker behind the interface that tests inject and pass to KafkaTestUtils. It is public for Spring's expressions. */
public final class SluiceKafkaBroker implements EmbeddedKafkaBroker {
    private static final Duration ASSIGNMENT_TIMEOUT = Duration.ofMinutes(1);

    private final Topics topics;
    private final Set<String> names = ConcurrentHashMap.newKeySet(); // of the annotation's topics and the added ones

    private SluiceKafkaBroker(Topics topics) { this.topics = topics; }

    /** Returns an Object, so that the verifier loads none of Spring's classes for the caller. */
    static Object create(Broker broker, EmbeddedSluice options, String... existing) {
        SluiceKafkaBroker embedded = new SluiceKafkaBroker(new Topics(broker, options));
        embedded.names.addAll(List.of(existing));
        return embedded;
    }

    @Override
    public String getBrokersAsString() { return topics.broker().bootstrapServers(); }

    @Override
    public int getPartitionsPerTopic() { return topics.options().partitions(); }

    @Override
    public Set<String> getTopics() { return new HashSet<>(names); }

    @Override
    public void destroy() { topics.broker().close(); }

    @Override
    public void addTopics(String... added) { Topics.check(addTopicsWithResults(added)); }

    @Override
    public void addTopics(NewTopic... added) { Topics.check(addTopicsWithResults(added)); }

    @Override
    public Map<String, Exception> addTopicsWithResults(String... added) { return add(topics.describe(added)); }

    @Override
    public Map<String, Exception> addTopicsWithResults(NewTopic... added) {
        for (NewTopic topic : added) {
            if (names.contains(topic.name())) throw new IllegalArgumentException("the topic " + topic.name() + " was added before");
        }
        return add(added);
    }

    private Map<String, Exception> add(NewTopic... added) {
        Map<String, Exception> results = topics.tryCreate(added);
        // As in Spring, a failed topic counts too: tests add one that the application may have created, and then consume it.
        names.addAll(results.keySet());
        return results;
    }

    @Override
    public void consumeFromAllEmbeddedTopics(Consumer<?, ?> consumer) { consumeFromAllEmbeddedTopics(consumer, false); }

    @Override
    public void consumeFromAllEmbeddedTopics(Consumer<?, ?> consumer, boolean seekToEnd) {
        consumeFromEmbeddedTopics(consumer, seekToEnd, names.toArray(String[]::new));
    }

    @Override
    public void consumeFromAnEmbeddedTopic(Consumer<?, ?> consumer, String topic) { consumeFromEmbeddedTopics(consumer, false, topic); }

    @Override
    public void consumeFromAnEmbeddedTopic(Consumer<?, ?> consumer, boolean seekToEnd, String topic) {
        consumeFromEmbeddedTopics(consumer, seekToEnd, topic);
    }

    @Override
    public void consumeFromEmbeddedTopics(Consumer<?, ?> consumer, String... consumed) { consumeFromEmbeddedTopics(consumer, false, consumed); }

    @Override
    public void consumeFromEmbeddedTopics(Consumer<?, ?> consumer, boolean seekToEnd, String... consumed) {
        if (!names.containsAll(List.of(consumed))) {
            throw new IllegalStateException("not all of " + List.of(consumed) + " are among the embedded topics " + names);
        }
        Collection<TopicPartition> assigned = join(consumer, List.of(consumed));
        if (!seekToEnd) {
            consumer.seekToBeginning(assigned);
            return;
        }
        consumer.seekToEnd(assigned);
        // A seek is lazy, and would otherwise skip the records that the test sends next.
        assigned.forEach(consumer::position);
    }

    private static Collection<TopicPartition> join(Consumer<?, ?> consumer, List<String> consumed) {
        CompletableFuture<Collection<TopicPartition>> assigned = new CompletableFuture<>();
        consumer.subscribe(consumed, new ConsumerRebalanceListener() {
            @Override
            public void onPartitionsAssigned(Collection<TopicPartition> partitions) { assigned.complete(partitions); }

            @Override
            public void onPartitionsRevoked(Collection<TopicPartition> partitions) {}
        });
        Instant deadline = Instant.now().plus(ASSIGNMENT_TIMEOUT);
        while (!assigned.isDone()) {
            if (Instant.now().isAfter(deadline)) throw new IllegalStateException("the consumer got no assignment for " + consumed);
            consumer.poll(Duration.ofMillis(20));
        }
        return assigned.join();
    }

    @Override
    public EmbeddedKafkaBroker kafkaPorts(int... ports) { throw started("ports"); }

    @Override
    public EmbeddedKafkaBroker brokerProperties(Map<String, String> properties) { throw started("brokerProperties"); }

    @Override
    public EmbeddedKafkaBroker brokerListProperty(String property) { throw started("bootstrapServersProperty"); }

    @Override
    public EmbeddedKafkaBroker adminTimeout(int seconds) { throw started("adminTimeout"); }

    private static IllegalStateException started(String attribute) {
        return new IllegalStateException("the broker has started: set " + attribute + " in @EmbeddedSluice");
    }
}

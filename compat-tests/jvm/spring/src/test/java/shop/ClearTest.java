package shop;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.Collections;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Set;
import java.util.UUID;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.common.TopicPartition;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.RepeatedTest;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.kafka.core.ConsumerFactory;
import org.springframework.kafka.core.KafkaTemplate;
import sluice.Broker;
import sluice.spring.EmbeddedSluice;

/** Several classes share a cached context, whose listener and producer keep running while the broker is cleared. */
class ClearTest {
    static final Set<Shop> APPLICATIONS = Collections.newSetFromMap(new IdentityHashMap<>());

    @Nested
    class First extends Orders {}

    @Nested
    class Second extends Orders {}

    @SpringBootTest
    @EmbeddedSluice(topics = "orders", clear = true)
    abstract static class Orders {
        final List<String> sent = IntStream.range(0, 20).mapToObj(n -> UUID.randomUUID().toString()).toList();

        @Autowired KafkaTemplate<String, String> kafka;
        @Autowired ConsumerFactory<?, ?> consumers;
        @Autowired Broker broker;
        @Autowired Shop shop;

        /** The broker must be cleared before this method, or these records would be lost. */
        @BeforeEach
        void send() throws Exception {
            for (String order : sent) kafka.send("orders", order, order).get();
        }

        @RepeatedTest(3)
        void eachNewRecordIsSeenOnce() {
            APPLICATIONS.add(shop);
            assertThat(APPLICATIONS).hasSize(1);

            broker.waitForGroup("billing");
            List<String> billed = new ArrayList<>();
            shop.billed.drainTo(billed);
            assertThat(billed).containsExactlyInAnyOrderElementsOf(sent);
            assertThat(stored()).isEqualTo(sent.size());
        }

        long stored() {
            List<TopicPartition> partitions = List.of(new TopicPartition("orders", 0), new TopicPartition("orders", 1));
            try (Consumer<?, ?> consumer = consumers.createConsumer()) {
                var first = consumer.beginningOffsets(partitions);
                var end = consumer.endOffsets(partitions);
                return partitions.stream().mapToLong(partition -> end.get(partition) - first.get(partition)).sum();
            }
        }
    }
}

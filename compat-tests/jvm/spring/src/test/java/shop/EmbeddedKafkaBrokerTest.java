package shop;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.Map;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.Consumer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.TopicExistsException;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.kafka.core.DefaultKafkaConsumerFactory;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.test.EmbeddedKafkaBroker;
import org.springframework.kafka.test.context.EmbeddedKafka;
import org.springframework.kafka.test.utils.KafkaTestUtils;
import org.springframework.test.annotation.DirtiesContext;
import org.springframework.test.context.junit.jupiter.SpringJUnitConfig;
import sluice.spring.EmbeddedSluice;

/** The same tests pass with both annotations. */
class EmbeddedKafkaBrokerTest {
    /** Kafka's broker leaves its address to all later contexts. */
    @AfterAll
    static void forgetKafka() { System.clearProperty("spring.kafka.bootstrap-servers"); }

    @Nested
    @EmbeddedSluice(topics = {"early", "late"})
    class WithSluice extends Contract {}

    @Nested
    @EmbeddedKafka(topics = {"early", "late"})
    class WithKafka extends Contract {}

    @SpringJUnitConfig(LifecycleTest.Empty.class)
    @DirtiesContext
    abstract static class Contract {
        @Autowired EmbeddedKafkaBroker broker;

        Consumer<Integer, String> consumer(String group) {
            return new DefaultKafkaConsumerFactory<Integer, String>(KafkaTestUtils.consumerProps(group, "false", broker)).createConsumer();
        }

        void send(String topic, String value) throws Exception {
            var factory = new DefaultKafkaProducerFactory<Integer, String>(KafkaTestUtils.producerProps(broker));
            factory.createProducer().send(new ProducerRecord<>(topic, 0, 1, value)).get();
            factory.destroy();
        }

        @Test
        void addressIsEverywhere(@Value("${spring.kafka.bootstrap-servers}") String boot, @Value("${spring.embedded.kafka.brokers}") String embedded,
                @Value("#{@embeddedKafka.brokersAsString}") String expression) {
            assertThat(broker.getBrokersAsString()).isEqualTo(boot).isEqualTo(embedded).isEqualTo(expression);
        }

        @Test
        void consumesFromTheBeginning() throws Exception {
            send("early", "tea");
            try (var consumer = consumer("beginning")) {
                broker.consumeFromAnEmbeddedTopic(consumer, "early");
                assertThat(KafkaTestUtils.getSingleRecord(consumer, "early").value()).isEqualTo("tea");
                consumer.commitSync();
            }
            assertThat(KafkaTestUtils.getCurrentOffset(broker.getBrokersAsString(), "beginning", "early", 0).offset()).isEqualTo(1);
        }

        @Test
        void consumesFromTheEnd() throws Exception {
            send("late", "old");
            try (var consumer = consumer("end")) {
                broker.consumeFromAllEmbeddedTopics(consumer, true);
                send("late", "new");
                assertThat(KafkaTestUtils.getSingleRecord(consumer, "late").value()).isEqualTo("new");
                assertThatThrownBy(() -> broker.consumeFromAnEmbeddedTopic(consumer, "unknown")).isInstanceOf(IllegalStateException.class);
            }
        }

        @Test
        void addsTopics() {
            broker.addTopics("added");
            broker.addTopics(new NewTopic("wide", 5, (short) 1));
            assertThatThrownBy(() -> broker.addTopics("added")).isInstanceOf(KafkaException.class).hasRootCauseInstanceOf(TopicExistsException.class);
            assertThatThrownBy(() -> broker.addTopics(new NewTopic("wide", 5, (short) 1))).isInstanceOf(IllegalArgumentException.class);
            Map<String, Exception> results = broker.addTopicsWithResults("added", "fresh");
            assertThat(results).containsEntry("fresh", null);
            assertThat(results.get("added")).hasCauseInstanceOf(TopicExistsException.class);
            assertThat(broker.getTopics()).containsExactlyInAnyOrder("early", "late", "added", "wide", "fresh");
            assertThat(broker.getPartitionsPerTopic()).isEqualTo(2);
        }
    }
}

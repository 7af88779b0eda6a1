package shop;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.springframework.kafka.test.EmbeddedKafkaBroker;
import sluice.Broker;
import sluice.spring.EmbeddedSluice;

@EmbeddedSluice(topics = "orders")
class WithoutContextTest {
    static EmbeddedKafkaBroker embedded;

    @BeforeAll
    static void remember(EmbeddedKafkaBroker broker) { embedded = broker; }

    @AfterAll
    static void nestedClassesRestoreTheProperties() {
        assertThat(System.getProperty("spring.kafka.bootstrap-servers")).isEqualTo(embedded.getBrokersAsString());
    }

    @Test
    void classHasOneBroker(Broker broker) throws Exception {
        assertThat(embedded.getBrokersAsString()).isEqualTo(broker.bootstrapServers()).isEqualTo(System.getProperty("spring.kafka.bootstrap-servers"));
        try (var admin = AttributesTest.admin(broker)) {
            assertThat(admin.listTopics().names().get()).containsExactly("orders");
        }
    }

    @Nested
    @EmbeddedSluice(topics = "orders", partitions = 1, clear = true)
    class Cleared {
        @RepeatedTest(2)
        void eachTestFindsNoRecord(Broker own) throws Exception {
            assertThat(own.bootstrapServers()).isNotEqualTo(embedded.getBrokersAsString());
            Map<String, Object> config = Map.of("bootstrap.servers", own.bootstrapServers());
            try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer());
                 var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
                long offset = producer.send(new ProducerRecord<>("orders", "tea")).get().offset();
                assertThat(consumer.beginningOffsets(List.of(new TopicPartition("orders", 0)))).containsValue(offset);
            }
        }
    }

    @Nested
    @EmbeddedSluice
    @TestInstance(TestInstance.Lifecycle.PER_CLASS)
    class OneInstance {
        final String address = System.getProperty("spring.embedded.kafka.brokers");

        @Test
        void brokerStartsBeforeTheInstance(Broker own) { assertThat(address).isEqualTo(own.bootstrapServers()); }
    }

    @Nested
    class Inner {
        @Test
        void sharesTheBroker(EmbeddedKafkaBroker inner) { assertThat(inner).isSameAs(embedded); }
    }
}

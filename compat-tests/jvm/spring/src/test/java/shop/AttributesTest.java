package shop;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.URI;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.config.ConfigResource;
import org.junit.jupiter.api.Nested;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.core.env.Environment;
import org.springframework.kafka.core.ConsumerFactory;
import org.springframework.kafka.core.ProducerFactory;
import sluice.Broker;
import sluice.spring.EmbeddedSluice;

@SpringBootTest
@EmbeddedSluice(count = 3, topics = "${shop.topic}", partitions = 4, kafkaVersion = "3.9", schemaRegistry = true,
    init = "src/test/resources/setup.yaml", brokerPropertiesLocation = "classpath:broker.properties",
    bootstrapServersProperty = {"spring.kafka.bootstrap-servers", "shop.brokers"},
    brokerProperties = {"log.retention.hours = ${shop.hours:7}", "no.such.config=1", ""})
class AttributesTest {
    @Autowired Broker broker;

    static Admin admin(Broker broker) { return Admin.create(Map.of("bootstrap.servers", broker.bootstrapServers())); }

    @Test
    void brokerHasTheAttributes() throws Exception {
        try (Admin admin = admin(broker)) {
            assertThat(admin.describeCluster().nodes().get()).hasSize(3);
            assertThat(admin.listTopics().names().get()).contains("declared");
            assertThat(admin.describeTopics(List.of("orders")).allTopicNames().get().get("orders").partitions())
                .hasSize(4).allMatch(partition -> partition.replicas().size() == 3);
            assertThat(admin.describeFeatures().featureMetadata().get().finalizedFeatures().get("metadata.version").maxVersionLevel())
                .isEqualTo((short) 21);
            ConfigResource node = new ConfigResource(ConfigResource.Type.BROKER, "1");
            var configs = admin.describeConfigs(List.of(node)).all().get().get(node);
            assertThat(List.of("num.partitions", "log.retention.hours", "compression.type")).map(key -> configs.get(key).value())
                .containsExactly("4", "7", "lz4");
        }
    }

    @Test
    void clientsKnowTheRegistry(@Autowired ProducerFactory<?, ?> producers, @Autowired ConsumerFactory<?, ?> consumers) throws Exception {
        assertThat(producers.getConfigurationProperties()).containsEntry("schema.registry.url", broker.schemaRegistryUrl());
        assertThat(consumers.getConfigurationProperties()).containsEntry("schema.registry.url", broker.schemaRegistryUrl());
        assertThat(URI.create(broker.schemaRegistryUrl() + "/subjects").toURL().openStream()).hasContent("[]");
    }

    @Test
    void eachNamedPropertyIsSet(@Value("${spring.kafka.producer.bootstrap-servers}") String boot, @Value("${shop.brokers}") String own) {
        assertThat(broker.bootstrapServers()).isEqualTo(boot).isEqualTo(own);
    }

    @Test
    void bindersOfSpringCloudStreamKnowTheAddresses(@Autowired Environment environment) {
        for (String binder : List.of("spring.cloud.stream.kafka.binder.", "spring.cloud.stream.kafka.streams.binder.")) {
            assertThat(environment.getProperty(binder + "brokers")).isEqualTo(broker.bootstrapServers());
            for (String configs : List.of("configuration", "producer-properties", "consumer-properties")) {
                assertThat(environment.getProperty(binder + configs + ".schema.registry.url")).isEqualTo(broker.schemaRegistryUrl());
            }
        }
    }

    @Nested
    class Inner {
        @Test
        void sharesTheBroker(@Autowired Broker inner) { assertThat(inner).isSameAs(broker); }
    }
}

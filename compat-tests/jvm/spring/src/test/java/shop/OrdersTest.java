package shop;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.kafka.core.KafkaTemplate;
import sluice.Broker;
import sluice.spring.EmbeddedSluice;

/** The example of docs/guides/jvm.md, with the default that application.properties overrides. */
@SpringBootTest(properties = "spring.kafka.consumer.auto-offset-reset=latest")
@EmbeddedSluice(topics = "orders", partitions = 3)
class OrdersTest {
    @Autowired KafkaTemplate<String, String> kafka;
    @Autowired Broker broker;
    @Autowired Shop shop;

    @Test
    void billsAnOrder() throws Exception {
        broker.waitForAssignment("billing", "orders");
        kafka.send("orders", "tea").get();
        broker.waitForIdle();
        assertThat(shop.billed).containsExactly("tea");
    }
}

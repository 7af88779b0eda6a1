package shop;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.kafka.core.KafkaTemplate;
import sluice.Broker;
import sluice.spring.EmbeddedSluice;

/** The example of docs/guides/jvm.md. */
@SpringBootTest
@EmbeddedSluice(topics = "orders", partitions = 3)
class OrdersTest {
    @Autowired KafkaTemplate<String, String> kafka;
    @Autowired Broker broker;
    @Autowired Shop shop;

    @Test
    void billsAnOrder() throws Exception {
        kafka.send("orders", "tea").get();
        broker.waitForGroup("billing");
        assertThat(shop.billed).containsExactly("tea");
    }
}

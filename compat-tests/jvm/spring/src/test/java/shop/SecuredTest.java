package shop;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import org.junit.jupiter.api.RepeatedTest;
import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.kafka.core.KafkaTemplate;
import sluice.Broker;
import sluice.spring.EmbeddedSluice;

/** An application that logs in, with a topic that both the annotation and the set-up file name. */
@SpringBootTest(properties = {"spring.kafka.security.protocol=SASL_PLAINTEXT", "spring.kafka.properties.sasl.mechanism=PLAIN",
    "spring.kafka.properties.sasl.jaas.config=" + SecuredTest.JAAS})
@EmbeddedSluice(topics = {"orders", "declared"}, init = "classpath:setup.yaml", clear = true, brokerProperties = {
    "listeners=SASL_PLAINTEXT://127.0.0.1:0", "security.inter.broker.protocol=SASL_PLAINTEXT", "sasl.enabled.mechanisms=PLAIN",
    "sasl.mechanism.inter.broker.protocol=PLAIN", "listener.name.sasl_plaintext.plain.sasl.jaas.config=" + SecuredTest.JAAS})
class SecuredTest {
    static final String JAAS = "org.apache.kafka.common.security.plain.PlainLoginModule required username=\"app\" password=\"test\" user_app=\"test\";";

    @Autowired KafkaTemplate<String, String> kafka;
    @Autowired Broker broker;
    @Autowired Shop shop;

    @RepeatedTest(2)
    void billsAnOrder() throws Exception {
        shop.billed.clear();
        kafka.send("orders", "tea").get();
        broker.waitForGroup("billing", Duration.ofMinutes(1));
        assertThat(shop.billed).containsExactly("tea");
        assertThat(broker.values("orders")).containsExactly("tea");
    }

    /** The cluster's ID stays, so a client that checks it goes on. */
    @Test
    void listenerOutlivesARestart() throws Exception {
        broker.waitForAssignment("billing");
        broker.controls().stopNode(1);
        broker.controls().startNode(1);
        billsAnOrder();
    }
}

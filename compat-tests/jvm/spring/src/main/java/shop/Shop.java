package shop;

import java.util.concurrent.BlockingQueue;
import java.util.concurrent.LinkedBlockingQueue;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.kafka.annotation.KafkaListener;

/** The application under test. */
@SpringBootApplication
public class Shop {
    final BlockingQueue<String> billed = new LinkedBlockingQueue<>();

    @KafkaListener(topics = "${shop.topic}", groupId = "billing")
    void bill(String order) { billed.add(order); }
}

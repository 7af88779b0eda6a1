import java.io.IOException;
import java.util.function.Function;
import org.testcontainers.containers.GenericContainer;
import org.testcontainers.kafka.ConfluentKafkaContainer;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.redpanda.RedpandaContainer;
import org.testcontainers.utility.DockerImageName;

/** Starts the image with Testcontainers for Java. ../testcontainers_test.go describes the protocol. */
public class Start {
  @SuppressWarnings("deprecation") // Many projects still use the class that starts ZooKeeper.
  public static void main(String[] args) throws IOException {
    DockerImageName apache = DockerImageName.parse(args[0]).asCompatibleSubstituteFor("apache/kafka");
    DockerImageName confluent = DockerImageName.parse(args[0]).asCompatibleSubstituteFor("confluentinc/cp-kafka");
    DockerImageName redpanda = DockerImageName.parse(args[0]).asCompatibleSubstituteFor("redpandadata/redpanda");
    switch (args[1]) {
      case "apache" -> serve(new KafkaContainer(apache), KafkaContainer::getBootstrapServers);
      case "confluent" -> serve(new ConfluentKafkaContainer(confluent), ConfluentKafkaContainer::getBootstrapServers);
      case "zookeeper" -> serve(new org.testcontainers.containers.KafkaContainer(confluent), c -> c.getBootstrapServers());
      case "redpanda" -> serve(new RedpandaContainer(redpanda), RedpandaContainer::getBootstrapServers);
      default -> throw new IllegalArgumentException("unknown mode " + args[1]);
    }
  }

  private static <C extends GenericContainer<?>> void serve(C container, Function<C, String> bootstrap) throws IOException {
    try (container) {
      container.start();
      System.out.println("bootstrap " + bootstrap.apply(container));
      System.in.readAllBytes();
    }
  }
}

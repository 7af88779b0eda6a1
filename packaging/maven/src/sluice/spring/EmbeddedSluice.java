package sluice.spring;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Inherited;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.junit.jupiter.api.extension.ExtendWith;
import org.springframework.core.annotation.AliasFor;
import org.springframework.test.context.aot.DisabledInAotMode;

/**
 * Gives a test's application context a broker of its own, in place of {@code @EmbeddedKafka} or a Kafka container. The
 * context has a {@link sluice.Broker} and, with spring-kafka-test 3.1 or later, an {@code EmbeddedKafkaBroker}. A JUnit
 * Jupiter class without a context gets both as parameters. Strings may hold the context's {@code ${placeholders}}.
 */
@Target(ElementType.TYPE)
@Retention(RetentionPolicy.RUNTIME)
@Documented
@Inherited
@DisabledInAotMode
@ExtendWith(WithoutContextExtension.class)
public @interface EmbeddedSluice {
    /** The number of nodes. */
    @AliasFor("count")
    int value() default 1;

    /** The number of nodes, and of the replicas of {@link #topics}. */
    @AliasFor("value")
    int count() default 1;

    /** The topics to create before the context starts, unless {@link #init} declares them. */
    String[] topics() default {};

    /** The partitions of {@link #topics}, and the default of num.partitions. */
    int partitions() default 2;

    /** Broker configs, as lines of a properties file. An unknown key gets a warning. */
    String[] brokerProperties() default {};

    /** A resource with more broker configs, such as classpath:broker.properties. {@link #brokerProperties} win. */
    String brokerPropertiesLocation() default "";

    /** The properties that get the broker's address, besides spring.embedded.kafka.brokers. */
    String[] bootstrapServersProperty() default Cluster.BOOTSTRAP_SERVERS;

    /** The port of each node: consecutive ones, or 0 for free ones. */
    int[] ports() default {0};

    /** The seconds to wait for the creation of topics. */
    int adminTimeout() default 10;

    /** The release of Kafka that the broker behaves as, such as "3.9". The default is the latest. */
    String kafkaVersion() default "";

    /** Whether to serve a schema registry, and set schema.registry.url for Spring Boot's clients. */
    boolean schemaRegistry() default false;

    /** A set-up file: a path, or a resource such as classpath:setup.yaml. */
    String init() default "";

    /** Whether to call {@link sluice.Broker#clear} before each test. Listeners and producers keep running. */
    boolean clear() default false;

    /** Has no effect: the broker's data ends with it. It lets the attributes of {@code @EmbeddedKafka} stay. */
    boolean controlledShutdown() default false;

    /** Has no effect: the broker never uses ZooKeeper. It lets the attributes of {@code @EmbeddedKafka} stay. */
    boolean kraft() default true;
}

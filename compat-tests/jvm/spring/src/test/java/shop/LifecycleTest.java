package shop;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.Set;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.context.ApplicationContext;
import org.springframework.context.ApplicationContextInitializer;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.test.context.ContextConfiguration;
import org.springframework.test.context.ContextHierarchy;
import org.springframework.test.context.TestContext;
import org.springframework.test.context.TestContextManager;
import org.springframework.test.context.TestExecutionListeners;
import org.springframework.test.context.TestExecutionListeners.MergeMode;
import sluice.Broker;
import sluice.spring.EmbeddedSluice;

/** Loads the contexts of other test classes, to see their brokers start and end. */
class LifecycleTest {
    static class Empty {}

    static class Failing {
        @Bean
        String fails() { throw new IllegalStateException("the application fails"); }
    }

    @ContextConfiguration(classes = Empty.class)
    static class Unannotated {}

    @EmbeddedSluice(bootstrapServersProperty = "shop.brokers")
    static class Named extends Unannotated {}

    @EmbeddedSluice(value = 1, bootstrapServersProperty = "shop.brokers")
    static class NamedAlike extends Unannotated {}

    @EmbeddedSluice(brokerProperties = {"listeners=PLAINTEXT://localhost:0", "port=0"})
    static class Listener extends Unannotated {}

    @EmbeddedSluice(brokerProperties = "listeners=EXTERNAL://localhost:0,CONTROLLER://localhost:0")
    static class KraftListeners extends Unannotated {}

    @EmbeddedSluice
    @ContextConfiguration(classes = Failing.class)
    static class FailingApplication {}

    static class FailingInitializer implements ApplicationContextInitializer<ConfigurableApplicationContext> {
        @Override
        public void initialize(ConfigurableApplicationContext context) { throw new IllegalStateException("the initializer fails"); }
    }

    @EmbeddedSluice
    @SpringBootTest(classes = Shop.class)
    @ContextConfiguration(initializers = FailingInitializer.class)
    static class FailingBeforeRefresh {}

    @EmbeddedSluice
    @ContextHierarchy({@ContextConfiguration(classes = Empty.class), @ContextConfiguration(classes = Object.class)})
    static class Hierarchy {}

    @EmbeddedSluice(clear = true)
    @TestExecutionListeners
    static class ReplacedListeners extends Unannotated {}

    @EmbeddedSluice(clear = true)
    @TestExecutionListeners(mergeMode = MergeMode.MERGE_WITH_DEFAULTS)
    static class MergedListeners extends Unannotated {}

    @EmbeddedSluice(topics = "no spaces")
    static class BadTopic extends Unannotated {}

    @EmbeddedSluice(brokerProperties = "num.partitions=many")
    static class BadConfig extends Unannotated {}

    @EmbeddedSluice(count = 2, ports = {1, 3})
    static class BadPorts extends Unannotated {}

    final Set<Long> earlier = brokers();

    static Set<Long> brokers() { return ProcessHandle.current().children().map(ProcessHandle::pid).collect(Collectors.toSet()); }

    static TestContext test(Class<?> type) { return new TestContextManager(type).getTestContext(); }

    static ApplicationContext load(Class<?> type) { return test(type).getApplicationContext(); }

    @Test
    void brokerLastsAsLongAsItsCachedContext() {
        Broker broker = load(Named.class).getBean(Broker.class);
        assertThat(load(NamedAlike.class).getBean(Broker.class)).isSameAs(broker);
        assertThat(load(Named.class).getEnvironment().getProperty("shop.brokers")).isEqualTo(broker.bootstrapServers());
        assertThat(load(Named.class).getEnvironment().getProperty("spring.kafka.bootstrap-servers")).isNull();
        assertThat(System.getProperty("spring.embedded.kafka.brokers")).isEqualTo(broker.bootstrapServers());
        assertThat(brokers()).hasSize(earlier.size() + 1);
        test(Named.class).markApplicationContextDirty(null);
        assertThat(brokers()).isEqualTo(earlier);
    }

    @Test
    void systemPropertyFollowsTheRunningTest() throws Exception {
        String first = load(Listener.class).getBean(Broker.class).bootstrapServers();
        String second = load(KraftListeners.class).getBean(Broker.class).bootstrapServers();
        new TestContextManager(Listener.class).beforeTestClass();
        assertThat(System.getProperty("spring.embedded.kafka.brokers")).isEqualTo(first);
        new TestContextManager(KraftListeners.class).beforeTestMethod(new KraftListeners(), Object.class.getMethod("toString"));
        assertThat(System.getProperty("spring.embedded.kafka.brokers")).isEqualTo(second);
    }

    @Test
    void levelsOfAHierarchyShareABroker() {
        ApplicationContext child = load(Hierarchy.class);
        Broker broker = child.getParent().getBean(Broker.class);
        assertThat(child.getBean(Broker.class)).isSameAs(broker);
        assertThat(child.getEnvironment().getProperty("spring.kafka.bootstrap-servers")).isEqualTo(broker.bootstrapServers());
        assertThat(brokers()).hasSize(earlier.size() + 1);
    }

    @Test
    void clearIsRefusedIfNothingWouldCarryItOut() {
        assertThatThrownBy(() -> load(ReplacedListeners.class)).hasStackTraceContaining("MERGE_WITH_DEFAULTS");
        assertThat(load(MergedListeners.class).getBeansOfType(Broker.class)).hasSize(1);
    }

    @Test
    void otherContextsGetNothing() {
        assertThat(load(Unannotated.class).getEnvironment().getProperty("spring.kafka.bootstrap-servers")).isNull();
        assertThat(brokers()).isEqualTo(earlier);
    }

    @Test
    void listenersOfEmbeddedKafkaWork() throws Exception {
        for (Class<?> type : Set.of(Listener.class, KraftListeners.class)) {
            Broker broker = load(type).getBean(Broker.class);
            assertThat(broker.bootstrapServers()).startsWith("localhost:");
            try (var admin = AttributesTest.admin(broker)) {
                assertThat(admin.listTopics().names().get()).isEmpty();
            }
        }
    }

    @Test
    void failedStartSaysWhyAndLeavesNoBroker() {
        assertThatThrownBy(() -> load(FailingApplication.class)).hasStackTraceContaining("the application fails");
        assertThatThrownBy(() -> load(FailingBeforeRefresh.class)).hasStackTraceContaining("the initializer fails");
        assertThatThrownBy(() -> load(BadTopic.class)).hasStackTraceContaining("cannot create the topics [no spaces]");
        assertThatThrownBy(() -> load(BadPorts.class)).hasStackTraceContaining("consecutive");
        assertThatThrownBy(() -> load(BadConfig.class)).hasStackTraceContaining("num.partitions=many");
        assertThat(brokers()).isEqualTo(earlier);
    }
}

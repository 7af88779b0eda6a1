package sluice.spring;

import java.util.List;
import org.springframework.beans.factory.support.DefaultListableBeanFactory;
import org.springframework.context.ApplicationContext;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.core.env.MapPropertySource;
import org.springframework.test.context.ContextConfigurationAttributes;
import org.springframework.test.context.ContextCustomizer;
import org.springframework.test.context.ContextCustomizerFactory;
import org.springframework.test.context.MergedContextConfiguration;
import org.springframework.test.context.TestContextAnnotationUtils;

/** Starts the broker of an {@link EmbeddedSluice} with the application context, and stops it with the context. */
final class SluiceContextCustomizerFactory implements ContextCustomizerFactory {
    static final String BEAN_NAME = "sluiceBroker";
    private static final String CLUSTER_BEAN_NAME = "sluiceCluster";
    private static final String BOOT_FAILURE = "org.springframework.boot.context.event.ApplicationFailedEvent";

    @Override
    public ContextCustomizer createContextCustomizer(Class<?> testClass, List<ContextConfigurationAttributes> attributes) {
        EmbeddedSluice options = TestContextAnnotationUtils.findMergedAnnotation(testClass, EmbeddedSluice.class);
        if (options == null) return null;
        // Each test would otherwise find the records of the earlier ones, without a warning.
        if (options.clear() && !SluiceTestExecutionListener.serves(testClass)) {
            throw new IllegalStateException("clear = true needs Spring's default listeners: set mergeMode = MERGE_WITH_DEFAULTS in the"
                + " @TestExecutionListeners of " + testClass.getName() + ", or call broker.clear() instead");
        }
        return new Customizer(options);
    }

    /** Spring caches one context for all test classes whose customizers are equal. */
    private record Customizer(EmbeddedSluice options) implements ContextCustomizer {
        @Override
        public void customizeContext(ConfigurableApplicationContext context, MergedContextConfiguration configuration) {
            // Spring customizes each level of a @ContextHierarchy, and the clients of all levels must meet at one broker.
            ApplicationContext parent = context.getParent();
            boolean inherits = parent != null && parent.containsBean(CLUSTER_BEAN_NAME);
            Cluster cluster = inherits ? parent.getBean(CLUSTER_BEAN_NAME, Cluster.class) : start(context);
            context.getEnvironment().getPropertySources().addFirst(new MapPropertySource("sluice", cluster.properties()));
            SystemProperties.pointAt(cluster.broker());
        }

        private Cluster start(ConfigurableApplicationContext context) {
            DefaultListableBeanFactory beans = (DefaultListableBeanFactory) context.getBeanFactory();
            Cluster cluster = Cluster.start(options, context.getEnvironment()::resolvePlaceholders);
            // Spring disposes of beans in reverse order, also after a failed refresh, so every client ends before the broker.
            beans.registerDisposableBean(BEAN_NAME, cluster::close);
            // It disposes of none if Spring Boot fails before the refresh. An active context also hears of its children's failures.
            context.addApplicationListener(event -> {
                if (event.getClass().getName().equals(BOOT_FAILURE) && !context.isActive()) cluster.close();
            });
            beans.registerSingleton(CLUSTER_BEAN_NAME, cluster);
            beans.registerSingleton(BEAN_NAME, cluster.broker());
            if (cluster.embedded() != null) beans.registerSingleton("embeddedKafka", cluster.embedded());
            return cluster;
        }
    }
}

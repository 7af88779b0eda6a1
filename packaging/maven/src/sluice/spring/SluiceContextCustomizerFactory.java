package sluice.spring;

import java.util.List;
import org.springframework.beans.factory.support.DefaultListableBeanFactory;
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

    @Override
    public ContextCustomizer createContextCustomizer(Class<?> testClass, List<ContextConfigurationAttributes> attributes) {
        EmbeddedSluice options = TestContextAnnotationUtils.findMergedAnnotation(testClass, EmbeddedSluice.class);
        return options == null ? null : new Customizer(options);
    }

    /** Spring caches one context for all test classes whose customizers are equal. */
    private record Customizer(EmbeddedSluice options) implements ContextCustomizer {
        @Override
        public void customizeContext(ConfigurableApplicationContext context, MergedContextConfiguration configuration) {
            DefaultListableBeanFactory beans = (DefaultListableBeanFactory) context.getBeanFactory();
            Cluster cluster = Cluster.start(options, context.getEnvironment()::resolvePlaceholders);
            // Spring disposes of beans in reverse order, also after a failed start, so every client ends before the broker.
            beans.registerDisposableBean(BEAN_NAME, cluster::close);
            beans.registerSingleton(BEAN_NAME, cluster.broker());
            if (cluster.embedded() != null) beans.registerSingleton("embeddedKafka", cluster.embedded());
            context.getEnvironment().getPropertySources().addFirst(new MapPropertySource("sluice", cluster.properties()));
            // Tests read this one with System.getProperty. The others would reach the contexts that have no broker.
            System.setProperty(Cluster.EMBEDDED_BROKERS, cluster.broker().bootstrapServers());
        }
    }
}

package sluice.spring;

import java.util.Arrays;
import java.util.function.UnaryOperator;
import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolver;
import org.junit.jupiter.api.extension.TestInstanceFactoryContext;
import org.junit.jupiter.api.extension.TestInstancePreConstructCallback;
import org.junit.platform.commons.support.AnnotationSupport;
import org.springframework.core.annotation.AnnotatedElementUtils;
import org.springframework.test.context.junit.jupiter.SpringExtension;
import sluice.Broker;

/** Serves an {@link EmbeddedSluice} on a class without an application context. The broker lasts as long as the class's tests. */
final class WithoutContextExtension implements TestInstancePreConstructCallback, BeforeAllCallback, BeforeEachCallback, ParameterResolver {
    private static final ExtensionContext.Namespace NAMESPACE = ExtensionContext.Namespace.create(WithoutContextExtension.class);

    /** Kept in the class's store, which closes it. JUnit 5.13 replaced the first interface with the second. */
    private record Running(Cluster cluster, boolean clear) implements ExtensionContext.Store.CloseableResource, AutoCloseable {
        @Override
        public void close() {
            SystemProperties.withdraw(cluster);
            cluster.close();
        }
    }

    /** With Lifecycle.PER_CLASS, JUnit runs the field initializers before it calls {@link #beforeAll}. */
    @Override
    public void preConstructTestInstance(TestInstanceFactoryContext factory, ExtensionContext context) { beforeAll(context); }

    @Override
    public void beforeAll(ExtensionContext context) {
        if (!hasApplicationContext(context)) running(context);
    }

    @Override
    public void beforeEach(ExtensionContext context) {
        if (hasApplicationContext(context)) return;
        Running running = running(context);
        if (running.clear()) running.cluster().broker().clear();
    }

    @Override
    public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
        Class<?> type = parameter.getParameter().getType();
        boolean isBroker = type == Broker.class || type.getName().equals("org.springframework.kafka.test.EmbeddedKafkaBroker");
        return isBroker && !hasApplicationContext(context);
    }

    @Override
    public Object resolveParameter(ParameterContext parameter, ExtensionContext context) {
        Cluster cluster = running(context).cluster();
        return parameter.getParameter().getType() == Broker.class ? cluster.broker() : cluster.embedded();
    }

    private static boolean hasApplicationContext(ExtensionContext context) {
        boolean here = AnnotationSupport.findRepeatableAnnotations(context.getTestClass(), ExtendWith.class).stream()
            .flatMap(annotation -> Arrays.stream(annotation.value())).anyMatch(SpringExtension.class::isAssignableFrom);
        return here || context.getParent().filter(WithoutContextExtension::hasApplicationContext).isPresent();
    }

    /** Returns the broker of the nearest annotated class, which may enclose a nested one. The first call starts it. */
    private static Running running(ExtensionContext context) {
        EmbeddedSluice options = context.getElement().filter(Class.class::isInstance)
            .map(type -> AnnotatedElementUtils.findMergedAnnotation(type, EmbeddedSluice.class)).orElse(null);
        if (options == null) return running(context.getParent().orElseThrow());
        return context.getStore(NAMESPACE).getOrComputeIfAbsent(context.getUniqueId(), id -> start(options), Running.class);
    }

    private static Running start(EmbeddedSluice options) {
        Cluster cluster = Cluster.start(options, UnaryOperator.identity());
        SystemProperties.publish(cluster);
        return new Running(cluster, options.clear());
    }
}

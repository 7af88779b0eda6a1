package sluice.spring;

import org.springframework.core.Ordered;
import org.springframework.test.context.BootstrapUtils;
import org.springframework.test.context.TestContext;
import org.springframework.test.context.TestContextAnnotationUtils;
import org.springframework.test.context.TestExecutionListener;
import sluice.Broker;

/** Prepares the broker of a cached context for each test, before the test's own set-up methods. */
final class SluiceTestExecutionListener implements TestExecutionListener, Ordered {
    /** Reports whether Spring calls this listener for the class. Its @TestExecutionListeners may replace the default ones. */
    static boolean serves(Class<?> testClass) {
        return BootstrapUtils.resolveTestContextBootstrapper(testClass).getTestExecutionListeners().stream()
            .anyMatch(SluiceTestExecutionListener.class::isInstance);
    }

    /** Runs after Spring has replaced a dirty context (1500), and before it begins the test's transaction (4000). */
    @Override
    public int getOrder() { return 3500; }

    /** Serves field initializers and @BeforeAll methods. A context that is not cached yet sets the property when it loads. */
    @Override
    public void beforeTestClass(TestContext test) {
        if (options(test) != null && test.hasApplicationContext()) SystemProperties.pointAt(broker(test));
    }

    @Override
    public void beforeTestMethod(TestContext test) {
        EmbeddedSluice options = options(test);
        if (options == null) return;
        Broker broker = broker(test);
        // The property would otherwise name the broker of the context that was loaded last.
        SystemProperties.pointAt(broker);
        if (options.clear()) broker.clear();
    }

    private static EmbeddedSluice options(TestContext test) {
        return TestContextAnnotationUtils.findMergedAnnotation(test.getTestClass(), EmbeddedSluice.class);
    }

    private static Broker broker(TestContext test) {
        return test.getApplicationContext().getBean(SluiceContextCustomizerFactory.BEAN_NAME, Broker.class);
    }
}

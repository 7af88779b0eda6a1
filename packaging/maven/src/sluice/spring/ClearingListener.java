package sluice.spring;

import org.springframework.core.Ordered;
import org.springframework.test.context.TestContext;
import org.springframework.test.context.TestContextAnnotationUtils;
import org.springframework.test.context.TestExecutionListener;
import sluice.Broker;

/** Carries out {@link EmbeddedSluice#clear}, before the test's own set-up methods. */
final class ClearingListener implements TestExecutionListener, Ordered {
    /** Runs after Spring has replaced a dirty context (1500), and before it begins the test's transaction (4000). */
    @Override
    public int getOrder() { return 3500; }

    @Override
    public void beforeTestMethod(TestContext test) {
        EmbeddedSluice options = TestContextAnnotationUtils.findMergedAnnotation(test.getTestClass(), EmbeddedSluice.class);
        if (options == null || !options.clear()) return;
        test.getApplicationContext().getBean(SluiceContextCustomizerFactory.BEAN_NAME, Broker.class).clear();
    }
}

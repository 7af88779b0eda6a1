package compat;

import org.junit.platform.engine.TestExecutionResult;
import org.junit.platform.engine.support.descriptor.ClassSource;
import org.junit.platform.engine.support.descriptor.MethodSource;
import org.junit.platform.launcher.TestExecutionListener;
import org.junit.platform.launcher.TestIdentifier;
import org.junit.platform.launcher.TestPlan;
import org.opentest4j.TestAbortedException;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.stream.Stream;

/**
 * Writes a line for each test that has ended to the file that compat.results names: class, test, pass|fail|skip, milliseconds, reason,
 * with tabs between, and one with the outcome "begun" when a test starts. A class that has ended is a line of the file that compat.ended names.
 *
 * It ends the JVM, which run starts again with the classes that are left, when nothing moves any more, and behind a class in which a test has run into its
 * time limit: that leaves threads that go on.
 */
public final class Results implements TestExecutionListener {
    private static final String FILE = System.getProperty("compat.results");
    private static final String ENDED = System.getProperty("compat.ended");
    private static final long STILL = TimeUnit.MINUTES.toNanos(6);
    /** An audit abandons tests midway, and their clients keep reconnecting until the JVM ends. */
    private static final int MAX_LEAKED_THREADS = 100;

    private final Map<String, Long> began = new ConcurrentHashMap<>();
    private final Map<String, TestIdentifier> open = new ConcurrentHashMap<>();
    private volatile long moved = System.nanoTime();
    private volatile boolean stray;

    @Override public void testPlanExecutionStarted(TestPlan p) {
        Thread watch = new Thread(() -> {
            while (System.nanoTime() - moved < STILL) Wait.ms(5000);
            open.values().forEach(t -> write(t, "fail", "did not end, and neither did its JVM"));
            Runtime.getRuntime().halt(AGAIN);
        }, "watch");
        watch.setDaemon(true);
        watch.start();
    }

    /** The exit code that asks for a new JVM. */
    private static final int AGAIN = 75;

    @Override public void executionStarted(TestIdentifier t) {
        moved = System.nanoTime();
        began.put(t.getUniqueId(), moved);
        if (!t.isTest()) return;
        open.put(t.getUniqueId(), t);
        write(t, "begun", null);
    }

    @Override public void executionSkipped(TestIdentifier t, String reason) {
        if (!reason.contains(Rest.SILENTLY)) write(t, "skip", "disabled: " + reason);
    }

    @Override public void executionFinished(TestIdentifier t, TestExecutionResult r) {
        moved = System.nanoTime();
        open.remove(t.getUniqueId());
        finished(t, r);
        if (t.getSource().orElse(null) instanceof ClassSource s) {
            append(ENDED, s.getClassName() + "\n");
            // Connect's tests leak consumers. One that reaches a later cluster on the same port
            // auto-creates the offsets topic without compaction, and then no worker starts.
            boolean leaks = !Audit.ACTIVE && s.getClassName().startsWith("org.apache.kafka.connect.");
            if (stray || leaks || Audit.ACTIVE && Thread.activeCount() > MAX_LEAKED_THREADS) Runtime.getRuntime().halt(AGAIN);
        }
    }

    private void finished(TestIdentifier t, TestExecutionResult r) {
        Throwable e = r.getThrowable().orElse(null);
        stray = stray || e instanceof TimeoutException;
        boolean container = !t.isTest();
        switch (r.getStatus()) {
            case SUCCESSFUL -> { if (!container) write(t, "pass", null); }
            case ABORTED -> write(t, "skip", said(e));
            case FAILED -> {
                Throwable why = aborted(e);
                write(t, why != null || Audit.inconclusive(e) ? "skip" : "fail", said(why != null ? why : e));
            }
        }
    }

    /**
     * The exception that says why a test cannot run outside of a broker, if that is the reason of its failure: some tests wrap it in an error of their own, and
     * some then fail to take down what was never set up, which JUnit holds for the graver thing.
     */
    private static Throwable aborted(Throwable e) {
        for (Throwable c = e; c != null; c = c.getCause() == c ? null : c.getCause()) {
            if (c instanceof TestAbortedException) return c;
        }
        if (e == null || Stream.of(e.getStackTrace()).noneMatch(f -> f.getMethodName().equals("tearDown"))) return null;
        return Stream.of(e.getSuppressed()).filter(TestAbortedException.class::isInstance).findFirst().orElse(null);
    }

    /** The message and where in a test it came from, with the causes. */
    private static String said(Throwable e) {
        StringBuilder s = new StringBuilder();
        for (Throwable c = e; c != null && s.length() < 1500; c = c.getCause() == c ? null : c.getCause()) {
            if (s.length() > 0) s.append(" <- ");
            s.append(c.getClass().getSimpleName()).append(": ").append(c.getMessage());
            for (StackTraceElement f : c.getStackTrace()) {
                if (f.getFileName() != null && f.getFileName().matches(".*(Test|Test\\$.*|Harness|Base)\\.(java|scala)")) {
                    s.append(" at ").append(f.getFileName()).append(':').append(f.getLineNumber());
                    break;
                }
            }
        }
        return s.toString();
    }

    private synchronized void write(TestIdentifier t, String outcome, String reason) {
        String c = "", m = "";
        if (t.getSource().orElse(null) instanceof MethodSource s) { c = s.getClassName(); m = s.getMethodName(); }
        if (t.getSource().orElse(null) instanceof ClassSource s) c = s.getClassName();
        long ms = began.containsKey(t.getUniqueId()) ? (System.nanoTime() - began.get(t.getUniqueId())) / 1_000_000 : 0;
        String line = String.join("\t", Names.type(c), Names.test(m, t.getDisplayName()), outcome, Long.toString(ms), reason == null ? "" : plain(reason)) + "\n";
        append(FILE, line);
    }

    private static void append(String file, String line) {
        if (file == null) return;
        try {
            Files.writeString(Path.of(file), line, StandardOpenOption.CREATE, StandardOpenOption.APPEND);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    private static String plain(String s) { return s.replaceAll("\\s+", " "); }
}

package compat;

import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.BeforeEachCallback;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ExtensionContext.Namespace;
import org.junit.jupiter.api.extension.InvocationInterceptor;
import org.junit.jupiter.api.extension.ReflectiveInvocationContext;
import org.mockito.Mockito;

import java.io.IOException;
import java.lang.reflect.Method;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;

/**
 * Finds the tests that pass without contacting a broker. Active when COMPAT_BROKER is "none".
 *
 * Every cluster address is a socket that fails the running method on the first connection, so no
 * test waits for its client's timeouts. Each class and each test has its own socket: clients leaked
 * by an earlier test cannot fail a later one.
 */
public final class Audit implements BeforeAllCallback, BeforeEachCallback, InvocationInterceptor {
    static final boolean ACTIVE = "none".equals(System.getenv("COMPAT_BROKER"));

    private static volatile Probe ofClass;
    private static volatile Probe current;
    private static int nextPort = 10000; // Never reused, and below the ephemeral range.

    static {
        if (ACTIVE) {
            // Mockito attaches its agent on first use and stays broken if that is interrupted.
            Mockito.mock(Runnable.class);
            // These readiness checks would fail every Streams and Connect class in its setup.
            Stubs.disable(org.apache.kafka.streams.integration.utils.EmbeddedKafkaCluster.class, "verifyClusterReadiness");
            Stubs.disable(org.apache.kafka.connect.util.clusters.EmbeddedKafkaCluster.class, "verifyClusterReadiness");
        }
    }

    private static final class NeedsBroker extends AssertionError {
        NeedsBroker(String message) { super(message); }
    }

    /** Any other failure may be the audit's own fault, so it must not make a test evidence. */
    static boolean inconclusive(Throwable failure) { return ACTIVE && !(failure instanceof NeedsBroker); }

    private static final class Probe implements AutoCloseable {
        final ServerSocket socket = new ServerSocket(nextPort++, 0, InetAddress.getLoopbackAddress());
        final CompletableFuture<Void> contact = new CompletableFuture<>();

        /** JUnit closes the probe with the context. */
        Probe(ExtensionContext owner) throws IOException {
            owner.getStore(Namespace.GLOBAL).put(this, this);
            daemon(() -> {
                try (socket) {
                    var connection = socket.accept();
                    contact.completeExceptionally(new NeedsBroker("connected to the broker"));
                    connection.close();
                } catch (IOException closed) {
                    // The test ended without connecting.
                }
            });
        }

        @Override public void close() throws IOException { socket.close(); }
    }

    /** The address that stands for every broker and controller. */
    static String address() { return "localhost:" + current.socket.getLocalPort(); }

    @Override public void beforeAll(ExtensionContext c) throws IOException {
        if (ACTIVE) current = ofClass = new Probe(c);
    }

    @Override public void beforeEach(ExtensionContext c) throws IOException {
        if (ACTIVE) current = new Probe(c);
    }

    @Override public void interceptBeforeAllMethod(
            Invocation<Void> i, ReflectiveInvocationContext<Method> m, ExtensionContext c) throws Throwable {
        if (skipsLeakCheck(m)) i.skip();
        else watch(i);
    }

    @Override public void interceptBeforeEachMethod(
            Invocation<Void> i, ReflectiveInvocationContext<Method> m, ExtensionContext c) throws Throwable {
        watch(i);
    }

    @Override public void interceptTestMethod(
            Invocation<Void> i, ReflectiveInvocationContext<Method> m, ExtensionContext c) throws Throwable {
        watch(i);
    }

    @Override public void interceptTestTemplateMethod(
            Invocation<Void> i, ReflectiveInvocationContext<Method> m, ExtensionContext c) throws Throwable {
        watch(i);
    }

    @Override public void interceptAfterEachMethod(
            Invocation<Void> i, ReflectiveInvocationContext<Method> m, ExtensionContext c) throws Throwable {
        tearDown(i);
    }

    @Override public void interceptAfterAllMethod(
            Invocation<Void> i, ReflectiveInvocationContext<Method> m, ExtensionContext c) throws Throwable {
        if (skipsLeakCheck(m)) i.skip();
        else tearDown(i);
    }

    /** Kafka's Scala harness checks for leaked threads around each class, and an audit leaks them. */
    private static boolean skipsLeakCheck(ReflectiveInvocationContext<Method> m) {
        return ACTIVE && Set.of("setUpClass", "tearDownClass").contains(m.getExecutable().getName());
    }

    /** Runs a method until it returns, connects or times out. */
    private static void watch(Invocation<Void> invocation) throws Throwable {
        if (!ACTIVE) {
            invocation.proceed();
            return;
        }
        CompletableFuture<Void> done = new CompletableFuture<>();
        Thread thread = daemon(() -> {
            try {
                done.complete(invocation.proceed());
            } catch (Throwable e) {
                done.completeExceptionally(e);
            }
        });
        try {
            long timeout = Long.parseLong(System.getenv("AUDIT_TIMEOUT"));
            CompletableFuture.anyOf(current.contact, ofClass.contact, done).get(timeout, TimeUnit.SECONDS);
        } catch (ExecutionException e) {
            throw e.getCause();
        } catch (TimeoutException e) {
            throw new NeedsBroker("timed out without a broker");
        } finally {
            thread.interrupt();
        }
    }

    /** Ignores a failed teardown: cleaning up topics does not make a test evidence. */
    private static void tearDown(Invocation<Void> invocation) throws Throwable {
        try {
            watch(invocation);
        } catch (Throwable e) {
            if (!ACTIVE) throw e;
        }
    }

    private static Thread daemon(Runnable task) {
        Thread thread = new Thread(task, "audit");
        thread.setDaemon(true);
        thread.start();
        return thread;
    }
}

package compat;

import org.apache.kafka.common.Node;

import org.opentest4j.TestAbortedException;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;

/**
 * A fresh cluster outside of this JVM, started by the program that the system property compat.launch names (the script
 * `launch` says what it is called with). What the program cannot offer aborts the test, with the program's words as the reason.
 */
public final class Brokers {
    private static final String LAUNCH = System.getProperty("compat.launch");
    private static final int NOT_OFFERED = 3;

    /** A test may have several clusters at a time: each has its own number, and with it its own folder and ports. */
    private static final BitSet NUMBERS = new BitSet();
    private static final int PORTS_OF_EACH = 10;
    private static final int AT_ONCE = 4;

    private int number = -1;
    private String bootstrap;
    private String controllers;
    private String own;
    private final Set<Integer> stopped = ConcurrentHashMap.newKeySet();

    /** Addresses for clients, HOST:PORT,... */
    public String bootstrap() {
        if (bootstrap == null) throw new IllegalStateException("the cluster has not been started");
        return Audit.ACTIVE ? bootstrap.replaceAll("[^,]+", Audit.address()) : bootstrap;
    }

    /** How many brokers there are, which is as many as were asked for unless the launcher was told to be sparing. */
    public int count() { return bootstrap().split(",").length; }

    /** All brokers, those that are stopped among them. */
    public List<Node> nodes() {
        String[] addresses = bootstrap().split(",");
        return IntStream.range(0, addresses.length).mapToObj(id -> {
            String[] a = addresses[id].split(":");
            return new Node(id, a[0], Integer.parseInt(a[1]));
        }).toList();
    }

    public boolean isStopped(int id) { return stopped.contains(id); }

    /** Addresses of the controllers. */
    public String controllers() {
        if (controllers == null) throw new TestAbortedException("needs the addresses of controllers");
        return controllers;
    }

    /** Addresses of the listener that the brokers have for themselves, or null: who is allowed everything logs in there. */
    String own() { return own; }

    /**
     * Starts count brokers with ids from 0. Properties named compat.* are for the launcher: compat.listener (the name of the clients'
     * listener), compat.protocol (its security protocol), compat.own (the name of a listener that the brokers have for themselves), compat.disks (log
     * directories of each broker), compat.features, compat.scram (a user who is there from the beginning).
     */
    public void start(int count, Map<String, String> properties, Map<Integer, Map<String, String>> ofBroker) {
        if (Audit.ACTIVE) {
            controllers = Audit.address();
            bootstrap = String.join(",", Collections.nCopies(count, controllers));
            return;
        }
        List<String> lines = new ArrayList<>();
        properties.forEach((k, v) -> lines.add(k + "=" + escaped(v)));
        ofBroker.forEach((id, m) -> m.forEach((k, v) -> lines.add("broker." + id + "." + k + "=" + escaped(v))));
        lines.sort(null);
        synchronized (NUMBERS) {
            if (number < 0) number = NUMBERS.nextClearBit(0);
            if (number >= AT_ONCE) throw new IllegalStateException(AT_ONCE + " clusters are running: who does not stop them?");
            NUMBERS.set(number);
        }
        try {
            Path file = Files.createTempFile("compat", ".properties");
            try {
                Files.write(file, lines);
                List<String> out = run("start", Integer.toString(count), file.toString());
                String[] last = out.get(out.size() - 1).trim().split("\\s+");
                bootstrap = last[0];
                controllers = last.length > 1 ? last[1] : null;
                own = last.length > 2 ? last[2] : null;
            } catch (RuntimeException e) {
                stop(); // some may run
                throw e;
            } finally {
                Files.deleteIfExists(file);
            }
        } catch (IOException e) {
            throw new RuntimeException(e);
        }
    }

    /** Stops every broker and deletes what they stored. */
    public void stop() {
        if (Audit.ACTIVE) return;
        run("stop");
        synchronized (NUMBERS) { NUMBERS.clear(number); }
        number = -1;
    }

    /** Stops one broker as an operator would. */
    public void stopBroker(int id) {
        stopped.add(id);
        run("stop-broker", Integer.toString(id));
    }

    /** Starts a stopped broker again, with its address and data. */
    public void startBroker(int id) {
        run("start-broker", Integer.toString(id));
        stopped.remove(id);
    }

    private static String escaped(String v) { return v.replace("\\", "\\\\").replace("\n", "\\n"); }

    private List<String> run(String... args) {
        if (Audit.ACTIVE) return List.of();
        if (LAUNCH == null) throw new IllegalStateException("-Dcompat.launch names the program that starts brokers");
        List<String> command = new ArrayList<>(List.of(LAUNCH));
        command.addAll(List.of(args));
        try {
            Path out = Files.createTempFile("compat", ".out");
            try {
                ProcessBuilder b = new ProcessBuilder(command).redirectErrorStream(true).redirectOutput(out.toFile());
                b.environment().put("COMPAT_RUN", System.getenv("COMPAT_RUN") + "/" + number);
                b.environment().put("COMPAT_PORT", Integer.toString(Integer.parseInt(System.getenv("COMPAT_PORT")) + PORTS_OF_EACH * number));
                Process p = b.start();
                if (!p.waitFor(120, TimeUnit.SECONDS)) {
                    p.destroyForcibly();
                    throw new IllegalStateException(String.join(" ", command) + " took more than two minutes");
                }
                List<String> lines = new ArrayList<>(Files.readAllLines(out));
                lines.removeIf(String::isBlank);
                String said = String.join(" ", lines);
                if (p.exitValue() == NOT_OFFERED) throw new TestAbortedException("not offered: " + said);
                if (p.exitValue() != 0) throw new IllegalStateException(String.join(" ", command) + " answered " + p.exitValue() + ": " + said);
                return lines;
            } finally {
                Files.deleteIfExists(out);
            }
        } catch (IOException e) {
            throw new RuntimeException(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new RuntimeException(e);
        }
    }
}

package compat;

import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.security.auth.SecurityProtocol;

import org.opentest4j.TestAbortedException;

import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;

/** The cluster of a KafkaClusterTestKit, outside of the JVM. */
public final class ExternalKit {
    private final int count;
    private final SecurityProtocol protocol;
    private final Map<String, String> properties;
    private final Map<Integer, Map<String, String>> own;
    private final Brokers brokers = new Brokers();
    private boolean started;

    public ExternalKit(int count, int disks, ListenerName listener, SecurityProtocol protocol, Map<String, String> properties, Map<Integer, Map<String, String>> own) {
        this.count = count;
        this.protocol = protocol;
        this.properties = new TreeMap<>(properties);
        this.own = own;
        this.properties.put("compat.listener", listener.value());
        this.properties.put("compat.protocol", protocol.name);
        this.properties.put("compat.disks", Integer.toString(disks));
    }

    public static TestAbortedException internals(String what) { return Stand.internals(what); }

    public void start() {
        if (properties.containsKey("listeners")) throw new TestAbortedException("has listeners of its own: " + properties.get("listeners"));
        if (protocol != SecurityProtocol.PLAINTEXT && protocol != SecurityProtocol.SASL_PLAINTEXT) throw new TestAbortedException("needs " + protocol);
        brokers.start(count, properties, own);
        started = true;
        waitUntilReady();
    }

    public void waitUntilReady() {
        if (Audit.ACTIVE) return;
        try (Admin a = Admin.create(Map.of("bootstrap.servers", brokers.bootstrap()))) {
            Wait.until(60, "the cluster never had " + brokers.count() + " brokers", () -> a.describeCluster().nodes().get(30, TimeUnit.SECONDS).size() >= brokers.count());
        }
    }

    public void stop() {
        if (started) brokers.stop();
        started = false;
    }

    public String bootstrap() { return brokers.bootstrap(); }
    public String controllers() { return brokers.controllers(); }
    public int count() { return brokers.count(); }
}

package compat;

import kafka.server.BrokerServer;

import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.common.utils.Utils;

import org.opentest4j.TestAbortedException;

import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;

/** The cluster of a KafkaClusterTestKit, outside of the JVM. */
public final class ExternalKit {
    /** Connect's tests set these listeners only so that a restarted broker keeps its port. */
    private static final String FIXED_PORT = "EXTERNAL://localhost:\\d+,CONTROLLER://localhost:0";

    private final int count;
    private final ListenerName listener;
    private final SecurityProtocol protocol;
    private final Map<String, String> properties;
    private final Map<Integer, Map<String, String>> own;
    private final Brokers brokers = new Brokers();
    private final BrokerStands stands;
    private boolean started;

    public ExternalKit(int count, int disks, ListenerName listener, SecurityProtocol protocol, Map<String, String> properties, Map<Integer, Map<String, String>> own) {
        this.count = count;
        this.listener = listener;
        this.protocol = protocol;
        this.properties = new TreeMap<>(properties);
        this.own = own;
        this.properties.put("compat.listener", listener.value());
        this.properties.put("compat.protocol", protocol.name);
        this.properties.put("compat.disks", Integer.toString(disks));
        if (properties.getOrDefault("listeners", "").matches(FIXED_PORT)) {
            this.properties.remove("listeners"); // The launcher's ports survive a restart too.
            this.properties.put("compat.controllers", "1"); // The test stops only the broker.
        }
        this.stands = new BrokerStands(this::admin, listener, properties, own, brokers);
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
        try (Admin a = admin()) {
            Wait.until(60, "the cluster never had " + brokers.count() + " brokers", () -> a.describeCluster().nodes().get(30, TimeUnit.SECONDS).size() >= brokers.count());
        }
    }

    /** A client with the brokers' own login and trust store, if the test secures their listener. */
    private Admin admin() {
        Map<String, String> protocols = Utils.parseMap(properties.getOrDefault("listener.security.protocol.map", ""), ":", ",");
        Map<String, Object> config = new TreeMap<>();
        config.put("bootstrap.servers", brokers.bootstrap());
        config.put("security.protocol", protocols.getOrDefault(listener.value(), protocol.name));
        properties.forEach((key, value) -> {
            if (key.startsWith("ssl.truststore.")) config.put(key, value);
        });
        String mechanism = properties.get("sasl.mechanism.inter.broker.protocol");
        if (mechanism != null) {
            config.put("sasl.mechanism", mechanism);
            config.put("sasl.jaas.config", properties.get(listener.saslMechanismConfigPrefix(mechanism) + "sasl.jaas.config"));
        }
        return Admin.create(config);
    }

    /** A stand-in for each broker, by its id. */
    public Map<Integer, BrokerServer> servers() {
        Map<Integer, BrokerServer> servers = new TreeMap<>();
        stands.brokers().forEach((id, broker) -> servers.put(id, (BrokerServer) broker));
        return servers;
    }

    public void stop() {
        stands.close();
        if (started) brokers.stop();
        started = false;
    }

    public String bootstrap() { return brokers.bootstrap(); }
    public String controllers() { return brokers.controllers(); }
}

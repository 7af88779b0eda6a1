package org.apache.kafka.common.test;

import compat.ExternalBrokers;
import compat.ExternalKit;

import kafka.server.BrokerServer;
import kafka.server.ControllerServer;

import org.apache.kafka.clients.admin.Admin;

import java.util.HashMap;
import java.util.Map;
import java.util.TreeMap;

/**
 * Stands where Kafka's class of this name is, before it on the class path: what EmbeddedKafkaCluster of the Streams and Connect tests is made of, over
 * brokers outside of the JVM.
 */
public final class KafkaClusterTestKit implements AutoCloseable {
    private final ExternalKit external;
    private final MockFaultHandler faults = new MockFaultHandler("external");

    private KafkaClusterTestKit(ExternalKit external) { this.external = external; }

    public void format() { }
    public void startup() { external.start(); }
    public void waitForReadyBrokers() { external.waitUntilReady(); }
    @Override public void close() { external.stop(); }

    public String bootstrapServers() { return external.bootstrap(); }
    public String bootstrapControllers() { return external.controllers(); }
    public Admin admin() { return admin(Map.of()); }
    public Admin admin(Map<String, Object> configs) {
        Map<String, Object> p = new HashMap<>(configs);
        p.putIfAbsent("bootstrap.servers", bootstrapServers());
        return Admin.create(p);
    }

    public Map<Integer, BrokerServer> brokers() { return external.servers(); }
    public Map<Integer, ControllerServer> controllers() { throw ExternalKit.internals("ControllerServer"); }
    public MockFaultHandler fatalFaultHandler() { return faults; }
    public MockFaultHandler nonFatalFaultHandler() { return faults; }

    public static class Builder {
        private final TestKitNodes nodes;
        private final Map<String, String> properties = new TreeMap<>();

        public Builder(TestKitNodes nodes) { this.nodes = nodes; }

        public Builder setConfigProp(String key, Object value) {
            properties.put(key, ExternalBrokers.text(value));
            return this;
        }
        public Builder setStandalone(boolean standalone) { return this; }
        public Builder setDeleteOnClose(boolean deleteOnClose) { return this; }

        public KafkaClusterTestKit build() {
            Map<Integer, Map<String, String>> own = new TreeMap<>();
            nodes.brokerNodes().forEach((id, node) -> own.put(id, node.propertyOverrides()));
            int disks = nodes.brokerNodes().get(0).logDataDirectories().size();
            return new KafkaClusterTestKit(new ExternalKit(nodes.brokerNodes().size(), disks, nodes.brokerListenerName(), nodes.brokerListenerProtocol(), properties, own));
        }
    }
}

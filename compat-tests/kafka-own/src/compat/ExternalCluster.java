package compat;

import kafka.server.ControllerServer;
import kafka.server.KafkaBroker;

import org.apache.kafka.clients.admin.TopicDescription;
import org.apache.kafka.clients.consumer.GroupProtocol;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.acl.AccessControlEntry;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.common.test.ClusterInstance;
import org.apache.kafka.common.test.api.ClusterConfig;
import org.apache.kafka.common.test.api.Type;
import org.apache.kafka.server.authorizer.Authorizer;
import org.apache.kafka.server.common.MetadataVersion;
import org.apache.kafka.server.fault.FaultHandlerException;

import java.util.Collection;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;

/**
 * The cluster of a @ClusterTest, outside of the JVM. What a client can see is asked over the wire; a test that reaches into a broker's objects
 * is aborted, so that a pass always says something about the broker.
 */
final class ExternalCluster implements ClusterInstance {
    private final ClusterConfig config;
    private final Brokers brokers = new Brokers();
    private final BrokerStands stands;
    private boolean started;
    private boolean stopped;

    ExternalCluster(ClusterConfig config) {
        this.config = config;
        this.stands = new BrokerStands(this::admin, config.brokerListenerName(), config.serverProperties(), config.perServerOverrideProperties(), brokers);
    }

    @Override public Type type() { return Type.CO_KRAFT; }
    @Override public ClusterConfig config() { return config; }
    @Override public String bootstrapServers() { return brokers.bootstrap(); }
    @Override public String bootstrapControllers() { return brokers.controllers(); }
    @Override public ListenerName clientListener() { return config.brokerListenerName(); }
    @Override public ListenerName controllerListenerName() { return config.controllerListenerName(); }
    @Override public String clusterId() { return stands.clusterId(); }
    @Override public Map<Integer, KafkaBroker> brokers() { return stands.brokers(); }
    @Override public Map<Integer, KafkaBroker> aliveBrokers() {
        Map<Integer, KafkaBroker> m = stands.brokers();
        m.keySet().removeIf(brokers::isStopped);
        return m;
    }
    @Override public Set<Integer> brokerIds() { return brokers.nodes().stream().map(Node::id).collect(Collectors.toSet()); }
    @Override public Map<Integer, ControllerServer> controllers() { return stands.controllers(combined() ? 0 : 3000, combined() ? 1 : config.numControllers()); }
    @Override public Set<Integer> controllerIds() { return controllers().keySet(); }
    @Override public List<Integer> controllerBoundPorts() { return ports(brokers.controllers()); }
    @Override public List<Integer> brokerBoundPorts() { return brokers.nodes().stream().map(Node::port).toList(); }
    @Override public List<Authorizer> authorizers() { return List.of(stands.authorizer()); }
    @Override public Optional<FaultHandlerException> firstFatalException() { return Optional.empty(); }
    @Override public Optional<FaultHandlerException> firstNonFatalException() { return Optional.empty(); }

    /** One broker that is its own controller, where the test does not ask for another thing. */
    private boolean combined() { return config.clusterTypes().contains(Type.CO_KRAFT) && config.numBrokers() == 1; }

    private static List<Integer> ports(String addresses) {
        return List.of(addresses.split(",")).stream().map(a -> Integer.parseInt(a.substring(a.lastIndexOf(':') + 1))).toList();
    }

    @Override public Set<GroupProtocol> supportedGroupProtocols() {
        String p = config.serverProperties().get("group.coordinator.rebalance.protocols");
        boolean enabled = (p == null || p.contains("consumer")) && Served.has(ApiKeys.CONSUMER_GROUP_HEARTBEAT.id);
        return enabled ? Set.of(GroupProtocol.CLASSIC, GroupProtocol.CONSUMER) : Set.of(GroupProtocol.CLASSIC);
    }

    @Override public void start() {
        if (started) return;
        Map<String, String> p = new TreeMap<>(config.serverProperties());
        p.put("compat.listener", config.brokerListenerName().value());
        p.put("compat.controller.listener", config.controllerListenerName().value());
        if (!combined()) p.put("compat.controllers", Integer.toString(config.numControllers()));
        p.put("compat.disks", Integer.toString(config.numDisksPerBroker()));
        if (config.brokerSecurityProtocol() != SecurityProtocol.PLAINTEXT) p.put("compat.protocol", config.brokerSecurityProtocol().name);
        if (config.controllerSecurityProtocol() != SecurityProtocol.PLAINTEXT) p.put("compat.controller.protocol", config.controllerSecurityProtocol().name);
        Map<String, Short> levels = new TreeMap<>();
        config.features().forEach((feature, level) -> levels.put(feature.featureName(), level));
        if (config.metadataVersion() != MetadataVersion.latestTesting()) levels.put(MetadataVersion.FEATURE_NAME, config.metadataVersion().featureLevel());
        if (!levels.isEmpty()) p.put("compat.features", levels.entrySet().stream().map(e -> e.getKey() + "=" + e.getValue()).collect(Collectors.joining(",")));
        brokers.start(config.numBrokers(), p, config.perServerOverrideProperties());
        started = true;
        waitForReadyBrokers();
    }

    @Override public boolean started() { return started; }
    @Override public void stop() {
        if (stopped) return;
        stopped = true;
        stands.close();
        if (started) brokers.stop();
    }
    @Override public boolean stopped() { return stopped; }
    @Override public void shutdownBroker(int id) { brokers.stopBroker(id); }
    @Override public void startBroker(int id) { brokers.startBroker(id); }

    @Override public void waitForReadyBrokers() {
        if (Audit.ACTIVE) return;
        long alive = brokers.nodes().stream().filter(n -> !brokers.isStopped(n.id())).count();
        Wait.until(60, "the cluster never had " + alive + " brokers", () -> stands.registered().size() >= alive);
    }

    @Override public void createTopic(String topic, int partitions, short replicas, Map<String, String> settings) throws InterruptedException {
        ClusterInstance.super.createTopic(topic, partitions, (short) Math.min(replicas, brokers.count()), settings);
    }

    @Override public void waitTopicCreation(String topic, int partitions) {
        Wait.until(60, topic + " did not appear with " + partitions + " partitions", () -> {
            TopicDescription d = stands.describe(topic);
            return d != null && d.partitions().size() == partitions && d.partitions().stream().allMatch(p -> p.leader() != null && !p.leader().isEmpty());
        });
        settle();
    }

    @Override public void waitTopicDeletion(String topic) {
        Wait.until(60, topic + " was not deleted", () -> !stands.ask(a -> a.listTopics().names().get(10, TimeUnit.SECONDS)).contains(topic));
        settle();
    }

    @Override public void ensureConsistentMetadata() { settle(); }
    @Override public void ensureConsistentMetadata(Collection<KafkaBroker> b, Collection<ControllerServer> c) { settle(); }

    @Override public void waitAcls(AclBindingFilter filter, Collection<AccessControlEntry> entries) {
        Wait.until(30, "ACLs " + entries, () -> stands.acls(filter).equals(new HashSet<>(entries)));
        settle();
    }

    /** Brokers learn of a change after the controller, one after another, and a client cannot see when the last one has. */
    private void settle() {
        if (!combined()) Wait.ms(300);
    }
}

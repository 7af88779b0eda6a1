package compat;

import kafka.network.SocketServer;
import kafka.server.BrokerServer;
import kafka.server.ControllerServer;
import kafka.server.KafkaApis;
import kafka.server.KafkaBroker;
import kafka.server.KafkaConfig;

import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.ListTopicsOptions;
import org.apache.kafka.clients.admin.TopicDescription;
import org.apache.kafka.common.Node;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.TopicPartitionInfo;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.acl.AccessControlEntry;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.internals.Plugin;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.controller.Controller;
import org.apache.kafka.coordinator.group.GroupCoordinator;
import org.apache.kafka.metadata.BrokerState;
import org.apache.kafka.metadata.KRaftMetadataCache;
import org.apache.kafka.metadata.LeaderAndIsr;
import org.apache.kafka.server.authorizer.AclCreateResult;
import org.apache.kafka.server.authorizer.AclDeleteResult;
import org.apache.kafka.server.authorizer.Authorizer;

import java.time.Duration;
import java.util.AbstractMap;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

import scala.Option;

/** Stands for the brokers and controllers of an external cluster, as far as their answers can be had from an Admin client or are known settings. */
final class BrokerStands {
    private final Supplier<Admin> admins;
    private final ListenerName listener;
    private final Map<String, String> properties;
    private final Map<Integer, Map<String, String>> ofBroker;
    private final Brokers external;
    private Admin admin;

    BrokerStands(Supplier<Admin> admins, ListenerName listener, Map<String, String> properties, Map<Integer, Map<String, String>> ofBroker, Brokers external) {
        this.admins = admins;
        this.listener = listener;
        this.properties = properties;
        this.ofBroker = ofBroker;
        this.external = external;
    }

    interface Question<T> { T of(Admin a) throws Exception; }

    /** Asks with one client, which lives as long as the cluster: a new one costs more than the question. */
    synchronized <T> T ask(Question<T> q) {
        if (admin == null) admin = admins.get();
        try {
            return q.of(admin);
        } catch (Exception e) {
            throw new IllegalStateException("asking the cluster", e);
        }
    }

    synchronized void close() {
        if (admin != null) admin.close(Duration.ZERO);
        admin = null;
    }

    /** The brokers that the cluster knows to be there. */
    List<Node> registered() { return ask(a -> new ArrayList<>(a.describeCluster().nodes().get(30, TimeUnit.SECONDS))); }

    boolean isStopped(int broker) { return external.isStopped(broker); }

    String clusterId() { return ask(a -> a.describeCluster().clusterId().get(30, TimeUnit.SECONDS)); }

    Map<Integer, KafkaBroker> brokers() {
        Map<Integer, KafkaBroker> m = new TreeMap<>();
        for (Node n : external.nodes()) m.put(n.id(), broker(n.id(), n.port(), () -> config(n)));
        return m;
    }

    KafkaBroker broker(int id, int port, Supplier<KafkaConfig> config) {
        return Stand.of(BrokerServer.class, (method, args) -> switch (method) {
            case "isShutdown" -> external.isStopped(id);
            case "brokerState" -> external.isStopped(id) ? BrokerState.SHUTTING_DOWN : BrokerState.RUNNING; // where it stays behind its end
            case "replicaManager" -> new LogStands(this, id, port).replicaManager();
            case "logManager" -> new LogStands(this, id, port).logManager();
            case "clusterId" -> clusterId();
            case "authorizerPlugin" -> authorizerPlugin();
            case "config" -> config.get();
            case "boundPort" -> port;
            case "socketServer" -> Stand.of(SocketServer.class, Map.of("boundPort", a -> port));
            case "metadataCache" -> Stand.of(KRaftMetadataCache.class, this::metadata);
            case "dataPlaneRequestProcessor" -> Stand.of(KafkaApis.class, Map.of(
                "metadataCache", a -> Stand.of(KRaftMetadataCache.class, this::metadata), "authorizerPlugin", a -> authorizerPlugin()));
            case "groupCoordinator" -> Stand.in(GroupCoordinator.class, (g, a) -> {
                if (!g.equals("groupMetadataTopicConfigs")) throw Stand.internals("GroupCoordinator." + g);
                Properties p = new Properties();
                p.setProperty("cleanup.policy", "compact");
                return p;
            });
            case "shutdown" -> { external.stopBroker(id); yield null; }
            case "awaitShutdown" -> {
                Wait.until(60, "broker " + id + " was not stopped", () -> external.isStopped(id));
                // The tests expect a client to lose its leader during a restart. Sluice would be back
                // within the client's reconnect backoff.
                Wait.ms(3000);
                yield null;
            }
            case "startup" -> { external.startBroker(id); yield null; }
            default -> throw Stand.internals("BrokerServer." + method);
        });
    }

    private Object metadata(String method, Object[] args) {
        switch (method) {
            case "numPartitions": {
                TopicDescription d = describe((String) args[0]);
                return d == null ? Optional.empty() : Optional.of(d.partitions().size());
            }
            case "getLeaderAndIsr": {
                TopicDescription d = describe((String) args[0]);
                int p = (Integer) args[1];
                if (d == null || p >= d.partitions().size()) return Optional.empty();
                TopicPartitionInfo i = d.partitions().get(p);
                return Optional.of(new LeaderAndIsr(i.leader() == null ? -1 : i.leader().id(), i.isr().stream().map(Node::id).toList()));
            }
            case "contains": return describe(args[0] instanceof TopicPartition tp ? tp.topic() : (String) args[0]) != null;
            case "hasAliveBroker": return registered().stream().anyMatch(n -> n.id() == (Integer) args[0]);
            case "getAliveBrokerNodes": return registered();
            case "getAllTopics": return topicIds().keySet();
            case "getTopicId": return topicIds().getOrDefault((String) args[0], Uuid.ZERO_UUID);
            default: throw Stand.internals("MetadataCache." + method);
        }
    }

    /** The topic as the cluster describes it, or null. */
    TopicDescription describe(String topic) {
        return ask(a -> {
            try {
                return a.describeTopics(List.of(topic)).allTopicNames().get(30, TimeUnit.SECONDS).get(topic);
            } catch (ExecutionException e) {
                return null;
            }
        });
    }

    Set<AccessControlEntry> acls(AclBindingFilter filter) {
        return ask(a -> a.describeAcls(filter).values().get(30, TimeUnit.SECONDS).stream().map(AclBinding::entry).collect(Collectors.toSet()));
    }

    private Option<Plugin<Authorizer>> authorizerPlugin() { return Option.apply(Plugin.wrapInstance(authorizer(), null, "authorizer")); }

    /** The list of ACLs that an authorizer keeps. */
    @SuppressWarnings("unchecked")
    Authorizer authorizer() {
        return Stand.in(Authorizer.class, (method, args) -> switch (method) {
            case "acls" -> ask(a -> a.describeAcls((AclBindingFilter) args[0]).values().get(30, TimeUnit.SECONDS));
            case "createAcls" -> {
                List<AclBinding> acls = (List<AclBinding>) args[1];
                ask(a -> a.createAcls(acls).all().get(30, TimeUnit.SECONDS));
                yield acls.stream().map(x -> CompletableFuture.completedFuture(AclCreateResult.SUCCESS)).toList();
            }
            case "deleteAcls" -> {
                List<CompletableFuture<AclDeleteResult>> results = new ArrayList<>();
                for (AclBindingFilter filter : (List<AclBindingFilter>) args[1]) {
                    Collection<AclBinding> gone = ask(a -> a.deleteAcls(List.of(filter)).all().get(30, TimeUnit.SECONDS));
                    results.add(CompletableFuture.completedFuture(new AclDeleteResult(gone.stream().map(AclDeleteResult.AclBindingDeleteResult::new).toList())));
                }
                yield results;
            }
            default -> throw Stand.internals("Authorizer." + method);
        });
    }

    Map<String, Uuid> topicIds() {
        return ask(a -> {
            Map<String, Uuid> m = new HashMap<>();
            a.listTopics(new ListTopicsOptions().listInternal(true)).listings().get(30, TimeUnit.SECONDS).forEach(t -> m.put(t.name(), t.topicId()));
            return m;
        });
    }

    /** The settings that the broker was started with. Unstable versions are off there, so that tests go through the stable ones. */
    private KafkaConfig config(Node n) {
        Map<String, Object> m = new HashMap<>(properties);
        m.putAll(ofBroker.getOrDefault(n.id(), Map.of()));
        m.put("process.roles", "broker,controller");
        m.put("node.id", Integer.toString(n.id()));
        m.put("controller.quorum.voters", n.id() + "@localhost:1");
        m.put("controller.listener.names", "CONTROLLER");
        m.put("listener.security.protocol.map", "CONTROLLER:PLAINTEXT," + listener.value() + ":PLAINTEXT");
        m.put("listeners", listener.value() + "://" + n.host() + ":" + n.port() + ",CONTROLLER://localhost:1");
        m.put("inter.broker.listener.name", listener.value());
        m.put("unstable.api.versions.enable", "false");
        return new KafkaConfig(m);
    }

    /** Controllers, known by their ids, with the topics' ids; nobody to wait for when gone through. */
    Map<Integer, ControllerServer> controllers(int first, int count) {
        return new AbstractMap<>() {
            @Override public Set<Entry<Integer, ControllerServer>> entrySet() { return Set.of(); }
            @Override public Set<Integer> keySet() { return IntStream.range(first, first + count).boxed().collect(Collectors.toSet()); }
            @Override public ControllerServer get(Object id) {
                Controller c = Stand.in(Controller.class, (m, a) -> {
                    if (!m.equals("findAllTopicIds")) throw Stand.internals("Controller." + m);
                    return CompletableFuture.completedFuture(topicIds());
                });
                return Stand.of(ControllerServer.class, Map.of("controller", a -> c));
            }
        };
    }
}

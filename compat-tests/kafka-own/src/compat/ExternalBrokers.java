package compat;

import kafka.api.AbstractAuthorizerIntegrationTest;
import kafka.server.ControllerServer;
import kafka.server.KafkaBroker;
import kafka.server.KafkaConfig;

import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.common.Uuid;
import org.apache.kafka.common.acl.AccessControlEntry;
import org.apache.kafka.common.acl.AccessControlEntryFilter;
import org.apache.kafka.common.acl.AclBinding;
import org.apache.kafka.common.acl.AclBindingFilter;
import org.apache.kafka.common.config.types.Password;
import org.apache.kafka.common.network.ListenerName;
import org.apache.kafka.common.quota.ClientQuotaAlteration;
import org.apache.kafka.common.quota.ClientQuotaEntity;
import org.apache.kafka.common.resource.ResourcePattern;
import org.apache.kafka.common.security.auth.SecurityProtocol;
import org.apache.kafka.common.security.plain.PlainLoginModule;
import org.apache.kafka.common.test.JaasUtils;
import org.apache.kafka.common.utils.Utils;

import org.opentest4j.TestAbortedException;

import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Properties;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import java.util.stream.Collectors;

import javax.security.auth.login.AppConfigurationEntry;
import javax.security.auth.login.Configuration;

/** The brokers of a test that is written on Kafka's Scala harness, whose settings come as one KafkaConfig for each. */
public final class ExternalBrokers {
    /** Settings that say where a broker is and what it stores where: the launcher has its own. */
    private static final Set<String> PLACE = Set.of("process.roles", "node.id", "broker.id", "listeners", "advertised.listeners", "log.dir", "log.dirs", "metadata.log.dir",
        "listener.security.protocol.map", "inter.broker.listener.name", "security.inter.broker.protocol", "controller.listener.names", "controller.quorum.voters",
        "controller.quorum.bootstrap.servers", "unstable.api.versions.enable", "unstable.feature.versions.enable", "server.max.startup.time.ms");

    /** The login modules of a broker, and which mechanisms each is for. */
    private static final Map<String, List<String>> MECHANISMS = Map.of("PlainLoginModule", List.of("plain"), "ScramLoginModule", List.of("scram-sha-256", "scram-sha-512"),
        "Krb5LoginModule", List.of("gssapi"), "OAuthBearerLoginModule", List.of("oauthbearer"));
    private static final String KERBEROS = "java.security.krb5.conf";

    private final List<KafkaConfig> configs;
    private final Properties controller;
    private final ListenerName listener;
    private final SecurityProtocol protocol;
    private final String scram;
    private final Supplier<Admin> superuser;
    private final Brokers brokers = new Brokers();
    private final BrokerStands stands;
    private boolean started;

    /** The superuser is who may do everything, on the clients' listener. */
    public ExternalBrokers(List<KafkaConfig> configs, Properties controller, ListenerName listener, SecurityProtocol protocol, String scram, Supplier<Admin> superuser) {
        this.configs = configs;
        this.controller = controller;
        this.listener = listener;
        this.protocol = protocol;
        this.scram = scram;
        this.superuser = superuser;
        this.stands = new BrokerStands(this::admin, listener, Map.of(), Map.of(), brokers);
    }

    public static TestAbortedException internals(String what) { return Stand.internals(what); }

    /** A setting's value as it is written in server.properties. */
    public static String text(Object value) {
        if (value instanceof Password p) return p.value();
        return value instanceof List<?> l ? l.stream().map(Object::toString).collect(Collectors.joining(",")) : value.toString();
    }

    private static Map<String, String> settings(Map<?, ?> from) {
        Map<String, String> p = new TreeMap<>();
        from.forEach((k, v) -> { if (!PLACE.contains(k.toString()) && v != null) p.put(k.toString(), text(v)); });
        p.values().remove(AbstractAuthorizerIntegrationTest.PrincipalBuilder.class.getName()); // the class that stands for its test's companion says why
        return p;
    }

    /** What is in the file of logins that the test has written for its own JVM, as settings of the listener. */
    private Map<String, String> logins() {
        Map<String, String> p = new TreeMap<>();
        AppConfigurationEntry[] modules = Configuration.getConfiguration().getAppConfigurationEntry(JaasUtils.KAFKA_SERVER_CONTEXT_NAME);
        for (AppConfigurationEntry m : modules == null ? new AppConfigurationEntry[0] : modules) {
            String options = m.getOptions().entrySet().stream().map(o -> " " + o.getKey() + "=\"" + o.getValue() + "\"").collect(Collectors.joining());
            // Kafka logs in with Kerberos' class for every mechanism of a listener that has Kerberos among them, and it wants this
            if (m.getOptions().containsKey("serviceName")) p.put("sasl.kerberos.service.name", m.getOptions().get("serviceName").toString());
            for (String mechanism : MECHANISMS.get(m.getLoginModuleName().replaceAll(".*\\.", ""))) {
                p.put("listener.name." + listener.value().toLowerCase(Locale.ROOT) + "." + mechanism + ".sasl.jaas.config", m.getLoginModuleName() + " required" + options + ";");
            }
        }
        if (System.getProperty(KERBEROS) != null) p.put(KERBEROS, System.getProperty(KERBEROS));
        return p;
    }

    public void start() {
        Map<String, String> common = settings(configs.get(0).originals());
        settings(controller).forEach(common::putIfAbsent);
        Map<Integer, Map<String, String>> own = new HashMap<>();
        for (int i = 0; i < configs.size(); i++) {
            Map<String, String> p = settings(configs.get(i).originals());
            p.entrySet().removeIf(e -> e.getValue().equals(common.get(e.getKey())));
            p.put("log.dirs", String.join(",", configs.get(i).logDirs())); // tests name them in requests, and look into them
            own.put(i, p);
        }
        common.put("compat.listener", listener.value());
        common.put("compat.protocol", protocol.name);
        if (protocol.name.startsWith("SASL")) common.putAll(logins());
        if (scram != null) common.put("compat.scram", scram);
        Object between = configs.get(0).originals().get("inter.broker.listener.name");
        if (between != null && !between.equals(listener.value())) {
            common.put("compat.own", between.toString());
            common.put("compat.controller.protocol", SecurityProtocol.SASL_PLAINTEXT.name);
        }
        brokers.start(configs.size(), common, own);
        started = true;
        if (Audit.ACTIVE) return;
        Wait.until(60, "the cluster never had " + brokers.count() + " brokers", () -> stands.registered().size() >= brokers.count());
    }

    public void stop() {
        stands.close();
        if (started) brokers.stop();
        deleteLogDirs();
    }

    /** The launcher deletes only its own directories. The test's would fill tens of gigabytes in one suite. */
    private void deleteLogDirs() {
        try {
            for (KafkaConfig config : configs) {
                for (String dir : config.logDirs()) Utils.delete(new File(dir));
            }
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    public void stopBroker(int i) { brokers.stopBroker(i); }
    public void startBroker(int i) { brokers.startBroker(i); }
    public String bootstrap() { return brokers.bootstrap(); }
    public int count() { return brokers.count(); }

    /** One who may do everything. */
    public Admin admin() {
        if (brokers.own() == null) return superuser.get();
        return Admin.create(Map.of("bootstrap.servers", brokers.own(), "security.protocol", SecurityProtocol.SASL_PLAINTEXT.name, "sasl.mechanism", "PLAIN",
            "sasl.jaas.config", PlainLoginModule.class.getName() + " required username=\"" + JaasUtils.KAFKA_PLAIN_ADMIN + "\" password=\"" + JaasUtils.KAFKA_PLAIN_ADMIN_PASSWORD + "\";"));
    }

    public void addAcls(Collection<AccessControlEntry> entries, ResourcePattern resource) {
        stands.ask(a -> a.createAcls(entries.stream().map(e -> new AclBinding(resource, e)).toList()).all().get(30, TimeUnit.SECONDS));
        Wait.until(30, "ACLs " + entries, () -> acls(resource).containsAll(entries));
        settle();
    }

    public void removeAcls(Collection<AccessControlEntry> entries, ResourcePattern resource) {
        stands.ask(a -> a.deleteAcls(entries.stream().map(e -> new AclBinding(resource, e).toFilter()).toList()).all().get(30, TimeUnit.SECONDS));
        Wait.until(30, "no ACLs " + entries, () -> Collections.disjoint(acls(resource), entries));
        settle();
    }

    private Set<AccessControlEntry> acls(ResourcePattern resource) { return stands.acls(new AclBindingFilter(resource.toFilter(), AccessControlEntryFilter.ANY)); }

    /** Broker i, which is known by the settings that the test gave it. */
    public KafkaBroker broker(int i) {
        int port = Integer.parseInt(brokers.bootstrap().split(",")[i].replaceAll(".*:", ""));
        return stands.broker(i, port, () -> configs.get(i));
    }

    public ControllerServer controller() { return stands.controllers(0, 1).get(0); }

    public Map<String, Uuid> topicIds() { return stands.topicIds(); }

    public void deleteTopic(Admin a, String topic) {
        try {
            a.deleteTopics(List.of(topic)).all().get(30, TimeUnit.SECONDS);
        } catch (Exception e) {
            throw new IllegalStateException("delete " + topic, e);
        }
        Wait.until(60, topic + " was not deleted", () -> !a.listTopics().names().get(10, TimeUnit.SECONDS).contains(topic));
        settle();
    }

    public void changeClientQuota(String client, Properties config) {
        ClientQuotaEntity of = new ClientQuotaEntity(Collections.singletonMap(ClientQuotaEntity.CLIENT_ID, client.equals("<default>") ? null : client));
        try (Admin a = admin()) {
            a.alterClientQuotas(List.of(new ClientQuotaAlteration(of, config.stringPropertyNames().stream()
                .map(k -> new ClientQuotaAlteration.Op(k, Double.valueOf(config.getProperty(k)))).toList()))).all().get(30, TimeUnit.SECONDS);
        } catch (Exception e) {
            throw new IllegalStateException("client quotas", e);
        }
    }

    /** Several brokers learn of a change one after another, and a client cannot see when the last one has. */
    public void settle() { if (configs.size() > 1) Wait.ms(300); }
}

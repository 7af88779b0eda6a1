package sluice.spring;

import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import sluice.Broker;

/** The system properties that name brokers. Test classes nest and overlap, so they may end in any order. */
final class SystemProperties {
    /** The clusters of the running classes without a context, oldest first. The newest one that has a property sets it. */
    private static final List<Cluster> PUBLISHED = new ArrayList<>();

    /** For each property of those clusters, its value before the first of them, or null if it had none. */
    private static final Map<String, String> ORIGINALS = new HashMap<>();

    private SystemProperties() {}

    /** Sets the one property for a context's broker. The others would reach the contexts that have no broker. */
    static void pointAt(Broker broker) { System.setProperty(Cluster.EMBEDDED_BROKERS, broker.bootstrapServers()); }

    /** Sets all of the cluster's properties, until {@link #withdraw}. */
    static synchronized void publish(Cluster cluster) {
        for (String name : cluster.properties().keySet()) {
            if (!ORIGINALS.containsKey(name)) ORIGINALS.put(name, System.getProperty(name));
        }
        PUBLISHED.add(cluster);
        System.getProperties().putAll(cluster.properties());
    }

    static synchronized void withdraw(Cluster cluster) {
        PUBLISHED.remove(cluster);
        Map<String, Object> remaining = new HashMap<>();
        PUBLISHED.forEach(other -> remaining.putAll(other.properties()));
        for (String name : cluster.properties().keySet()) {
            Object value = remaining.getOrDefault(name, ORIGINALS.get(name));
            if (value == null) {
                System.clearProperty(name);
            } else {
                System.setProperty(name, value.toString());
            }
        }
        ORIGINALS.keySet().retainAll(remaining.keySet());
    }
}

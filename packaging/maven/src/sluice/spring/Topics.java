package sluice.spring;

import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.ExecutionException;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.CreateTopicsOptions;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.errors.InterruptException;
import sluice.Broker;

/** Creates the topics that a test adds. It uses kafka-clients, because Spring's interface returns that library's exceptions. */
record Topics(Broker broker, EmbeddedSluice options) {
    NewTopic[] describe(String... names) {
        return Arrays.stream(names).distinct().map(name -> new NewTopic(name, options.partitions(), (short) options.count())).toArray(NewTopic[]::new);
    }

    /** Returns for each topic why it was not created, or null. */
    Map<String, Exception> tryCreate(NewTopic... topics) {
        Map<String, Exception> results = new HashMap<>();
        if (topics.length == 0) return results;
        try (Admin admin = Admin.create(Map.of("bootstrap.servers", broker.bootstrapServers()))) {
            CreateTopicsOptions timeout = new CreateTopicsOptions().timeoutMs(options.adminTimeout() * 1000);
            admin.createTopics(Arrays.asList(topics), timeout).values().forEach((name, created) -> {
                try {
                    created.get();
                    results.put(name, null);
                } catch (ExecutionException e) {
                    results.put(name, e);
                } catch (InterruptedException e) {
                    throw new InterruptException(e);
                }
            });
        }
        return results;
    }

    static void check(Map<String, Exception> results) {
        results.forEach((name, failure) -> {
            if (failure != null) throw new KafkaException("cannot create the topic " + name, failure);
        });
    }
}

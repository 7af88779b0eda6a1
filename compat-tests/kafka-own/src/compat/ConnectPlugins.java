package compat;

import org.apache.kafka.connect.runtime.isolation.PluginDiscoveryMode;

import org.junit.jupiter.api.extension.BeforeAllCallback;
import org.junit.jupiter.api.extension.ExtensionContext;

/**
 * Makes Connect's workers find plugins only through their ServiceLoader manifests. Otherwise each
 * worker also scans every jar on the class path, to check that no plugin lacks a manifest.
 */
public final class ConnectPlugins implements BeforeAllCallback {
    @Override public void beforeAll(ExtensionContext c) {
        if (c.getRequiredTestClass().getName().startsWith("org.apache.kafka.connect.")) {
            Stubs.disable(PluginDiscoveryMode.class, "reflectivelyScan");
        }
    }
}

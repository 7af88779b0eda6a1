package compat;

import net.bytebuddy.ByteBuddy;
import net.bytebuddy.agent.ByteBuddyAgent;
import net.bytebuddy.dynamic.loading.ClassReloadingStrategy;
import net.bytebuddy.implementation.Implementation;
import net.bytebuddy.implementation.StubMethod;
import net.bytebuddy.matcher.ElementMatchers;

/** Disables single methods of Kafka's classes in this JVM. */
final class Stubs {
    private Stubs() { }

    /** Makes the method return at once, with the default value of its type. */
    static void disable(Class<?> type, String method) {
        new ByteBuddy().with(Implementation.Context.Disabled.Factory.INSTANCE)
            .redefine(type)
            .method(ElementMatchers.named(method)).intercept(StubMethod.INSTANCE)
            .make().load(type.getClassLoader(), ClassReloadingStrategy.of(ByteBuddyAgent.install()));
    }
}

package sluice;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.junit.jupiter.api.Assertions.*;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** Unpacks the binary in JVMs of their own, each in a mount namespace. */
@Timeout(value = 5, unit = TimeUnit.MINUTES, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class BinaryTest {
    /** Starts a broker, prints its process ID and program, and stops it when standard input ends. */
    static class Fork {
        public static void main(String[] arguments) throws IOException {
            try (Broker broker = new Broker()) {
                ProcessHandle child = ProcessHandle.current().children().findFirst().orElseThrow();
                System.out.println(child.pid() + " " + child.info().command().orElseThrow());
                System.in.readAllBytes();
            }
        }
    }

    @TempDir
    Path root;
    Path cache;
    Path tmp;
    Path project;
    String classPath = System.getProperty("java.class.path");

    @BeforeEach
    void createDirectories() throws IOException {
        cache = Files.createDirectory(root.resolve("the cache"));
        tmp = Files.createDirectory(root.resolve("tmp"));
        project = Files.createDirectory(root.resolve("project"));
    }

    /** Describes a fork for which each directory is an empty file system with the mount options. */
    ProcessBuilder fork(String options, Path... directories) {
        StringBuilder script = new StringBuilder();
        for (Path directory : directories) script.append("mount -t tmpfs -o " + options + " none '" + directory + "' && ");
        script.append("cd '" + project + "' && exec \"$@\"");
        ProcessBuilder builder = new ProcessBuilder("unshare", "--map-root-user", "--mount", "sh", "-c", script.toString(), "sh",
            System.getProperty("java.home") + "/bin/java", "-Djava.io.tmpdir=" + tmp, "-Duser.home=?", "-cp", classPath, Fork.class.getName());
        builder.environment().put("XDG_CACHE_HOME", cache.toString());
        builder.environment().remove("JAVA_TOOL_OPTIONS"); // The JVM would print a line about it.
        return builder.redirectErrorStream(true);
    }

    static String output(Process fork, int status) throws Exception {
        fork.getOutputStream().close();
        String said = new String(fork.getInputStream().readAllBytes(), UTF_8).strip();
        assertEquals(status, fork.waitFor(), said);
        return said;
    }

    static Path program(Process fork) throws Exception { return Path.of(output(fork, 0).split(" ", 2)[1]); }

    static List<Path> entries(Path directory) throws IOException {
        try (Stream<Path> entries = Files.list(directory)) {
            return entries.toList();
        }
    }

    @Test
    void parallelForksShareOneCopy() throws Exception {
        List<Process> forks = new ArrayList<>();
        for (int i = 0; i < 6; i++) forks.add(fork("").start());
        Path first = program(forks.get(0));
        assertTrue(first.startsWith(cache), first.toString());
        for (Process fork : forks.subList(1, forks.size())) assertEquals(first, program(fork));
    }

    /** Windows could not replace it while another fork runs it. */
    @Test
    void wholeCopyIsLeftAlone() throws Exception {
        Path program = program(fork("").start());
        var written = Files.getLastModifiedTime(program);
        assertEquals(program, program(fork("").start()));
        assertEquals(written, Files.getLastModifiedTime(program));
    }

    @ParameterizedTest
    @ValueSource(strings = {"half", "changed", "not executable"})
    void damagedCopyIsReplaced(String damage) throws Exception {
        Path program = program(fork("").start());
        byte[] whole = Files.readAllBytes(program);
        byte[] changed = whole.clone();
        changed[changed.length / 2]++;
        switch (damage) {
            case "half" -> Files.write(program, Arrays.copyOf(whole, whole.length / 2));
            case "changed" -> Files.write(program, changed);
            default -> assertTrue(program.toFile().setExecutable(false, false));
        }
        assertEquals(program, program(fork("").start()));
        assertArrayEquals(whole, Files.readAllBytes(program));
    }

    @ParameterizedTest
    @ValueSource(strings = {"noexec", "ro", "size=1m"})
    void unusableDirectoriesArePassedOver(String options) throws Exception {
        assertTrue(program(fork(options, tmp).start()).startsWith(cache));
        assertTrue(program(fork(options, cache).start()).startsWith(tmp));
        assertTrue(program(fork(options, cache, tmp).start()).startsWith(project));
        assertEquals(List.of(), entries(tmp));
        assertEquals(List.of(), entries(project));
        assertTrue(output(fork(options, cache, tmp, project).start(), 1).contains("set XDG_CACHE_HOME"));
    }

    @Test
    void userWithoutAHome() throws Exception {
        ProcessBuilder fork = fork("");
        fork.environment().remove("XDG_CACHE_HOME");
        assertTrue(program(fork.start()).startsWith(tmp));
        assertEquals(List.of(), entries(project));
    }

    @Test
    void variableWinsOverTheArtifact() throws Exception {
        Path named = Files.copy(Path.of(Binary.command()), root.resolve("named"));
        ProcessBuilder fork = fork("");
        fork.environment().put("SLUICE", named.toString());
        assertEquals(named, program(fork.start()));
        assertEquals(List.of(), entries(cache));
    }

    @Test
    void missingArtifactIsNamed() throws Exception {
        classPath = String.join(File.pathSeparator,
            Stream.of(classPath.split(File.pathSeparator)).filter(entry -> !entry.contains("sluice-kafka-linux")).toList());
        ProcessBuilder fork = fork("");
        fork.command().addAll(fork.command().indexOf("-cp") - 3, List.of("env", "PATH=" + project));
        assertTrue(output(fork.start(), 1).contains("add the test dependency sluice:sluice-kafka"));
    }

    @Test
    void artifactsWorkOnTheModulePath() throws Exception {
        List<String> artifacts = Stream.of(classPath.split(File.pathSeparator)).filter(entry -> entry.matches(".*/sluice-[^/]*jar")).toList();
        // Fork shares its package with the artifact, so only a class outside that package can run beside the module.
        Path main = Files.writeString(root.resolve("Main.java"), "class Main { public static void main(String[] a) { new sluice.Broker().close(); } }");
        ProcessBuilder fork = fork("");
        fork.command().subList(fork.command().indexOf("-cp"), fork.command().size()).clear();
        fork.command().addAll(List.of("--module-path", String.join(File.pathSeparator, artifacts), "--add-modules", "sluice.junit", main.toString()));
        output(fork.start(), 0);
        assertEquals(List.of(cache.resolve("sluice")), entries(cache));
    }

    @Test
    void brokerEndsWhenTheJvmIsKilled() throws Exception {
        // Another process holds the fork's input open, so that only the kill can end the broker.
        List<Process> pipeline = ProcessBuilder.startPipeline(List.of(new ProcessBuilder("cat"), fork("")));
        Process fork = pipeline.get(1);
        ProcessHandle broker = ProcessHandle.of(Long.parseLong(fork.inputReader().readLine().split(" ")[0])).orElseThrow();
        fork.destroyForcibly().waitFor();
        pipeline.get(0).destroy();
        // Unlike isAlive, this also ends for a process that nobody has reaped.
        while (broker.info().command().isPresent()) Thread.sleep(10);
    }

    @ParameterizedTest
    @CsvSource({"Linux,amd64,linux-amd64", "Linux,aarch64,linux-arm64", "Mac OS X,x86_64,darwin-amd64", "Mac OS X,aarch64,darwin-arm64",
        "Windows 11,amd64,windows-amd64", "Windows Server 2022,aarch64,windows-arm64"})
    void platformsHaveTheNamesOfTheArtifacts(String os, String architecture, String platform) {
        assertEquals(platform, Binary.os(os) + "-" + Binary.architecture(architecture));
    }

    @Test
    void oneDependencyServesOtherPlatforms() {
        assertNotNull(Binary.class.getResource("/sluice/windows-amd64/sluice.exe"));
        assertNotNull(Binary.class.getResource("/sluice/windows-amd64/sluice.exe.sums"));
        assertNotNull(Binary.class.getResource("/sluice/windows-amd64/THIRD-PARTY-NOTICES.txt"));
    }
}

package sluice;

import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.io.UncheckedIOException;
import java.net.URL;
import java.nio.channels.FileChannel;
import java.nio.channels.OverlappingFileLockException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.ArrayList;
import java.util.List;
import java.util.zip.CRC32;
import java.util.zip.CheckedInputStream;

/** Unpacks the program that a platform's Maven artifact puts on the class path. */
final class Binary {
    private static final String OS = os(System.getProperty("os.name"));
    private static final String FILE = OS.equals("windows") ? "sluice.exe" : "sluice";
    private static final String PLATFORM = OS + "-" + architecture(System.getProperty("os.arch"));

    private static String command; // null until a call has found the program; guarded by the class

    private final URL packed;
    private final String sha256; // of the packed program, in hexadecimal; it names the build
    private final long crc32; // of the packed program; it finds a damaged copy in a fraction of SHA-256's time

    private Binary(URL packed, String sha256, long crc32) {
        this.packed = packed;
        this.sha256 = sha256;
        this.crc32 = crc32;
    }

    /** Returns the program's path, or "sluice" if no artifact has one for this platform. Broker calls this by name. */
    static synchronized String command() {
        if (command == null) command = find();
        return command;
    }

    static String os(String name) {
        if (name.startsWith("Windows")) return "windows";
        if (name.startsWith("Mac")) return "darwin";
        return name.equals("Linux") ? "linux" : name;
    }

    static String architecture(String name) {
        return switch (name) {
            case "x86_64" -> "amd64";
            case "aarch64" -> "arm64";
            default -> name;
        };
    }

    private static String find() {
        String resource = "sluice/" + PLATFORM + "/" + FILE;
        // On the module path, Class.getResource would search only this class's artifact.
        ClassLoader loader = Binary.class.getClassLoader();
        URL packed = loader.getResource(resource);
        if (packed == null) return "sluice";
        try (InputStream sum = loader.getResourceAsStream(resource + ".sums")) {
            if (sum == null) throw new IOException(packed + " has no checksum beside it");
            String[] sums = new String(sum.readAllBytes(), StandardCharsets.US_ASCII).strip().split(" ");
            return new Binary(packed, sums[0], Long.parseLong(sums[1])).unpack().toString();
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
    }

    /** Unpacks the program into the first place where it runs. Any place may be read-only, full, or mounted with noexec. */
    private Path unpack() {
        List<String> failures = new ArrayList<>();
        try {
            return unpackShared();
        } catch (IOException | OverlappingFileLockException e) { // The latter: another class loader of this JVM holds the lock.
            failures.add("the user's cache: " + e);
        }
        for (String parent : List.of(System.getProperty("java.io.tmpdir"), System.getProperty("user.dir"))) {
            try {
                return unpackPrivate(Path.of(parent).toAbsolutePath());
            } catch (IOException e) {
                failures.add(parent + ": " + e);
            }
        }
        throw new IllegalStateException("found no directory in which to unpack and run sluice; set XDG_CACHE_HOME to one, or SLUICE to the program:\n"
            + String.join("\n", failures));
    }

    /** Keeps one copy of each build for all JVMs of the user. */
    private Path unpackShared() throws IOException {
        Path directory = Files.createDirectories(cache().resolve("sluice").resolve("binaries").resolve(sha256.substring(0, 16)));
        Path file = directory.resolve(FILE);
        try (FileChannel lock = FileChannel.open(directory.resolve("lock"), StandardOpenOption.CREATE, StandardOpenOption.WRITE)) {
            // Without the lock, a parallel fork would take a file that is being written for a damaged one.
            lock.lock();
            // A JVM that was killed leaves a part of the file. A whole one may be running, and Windows cannot replace that.
            if (!isWhole(file)) write(file);
        }
        return tried(file);
    }

    /** Other users can write in the parent. Under a name that they could predict, they could replace the program. */
    private Path unpackPrivate(Path parent) throws IOException {
        Path directory = Files.createTempDirectory(parent, "sluice-");
        Path file = directory.resolve(FILE);
        directory.toFile().deleteOnExit();
        file.toFile().deleteOnExit();
        write(file);
        return tried(file);
    }

    private static Path cache() throws IOException {
        String named = System.getenv("XDG_CACHE_HOME");
        if (named == null || named.isEmpty()) named = System.getenv("LOCALAPPDATA");
        Path cache = named == null ? Path.of(System.getProperty("user.home"), ".cache") : Path.of(named);
        // The home of a user without an account, as in many containers, is "?".
        if (!cache.isAbsolute()) throw new IOException(cache + " is not an absolute path");
        return cache;
    }

    private void write(Path file) throws IOException {
        // macOS remembers a file's signature, and kills a program that was rewritten in place.
        Files.deleteIfExists(file);
        try (InputStream in = packed.openStream()) {
            Files.copy(in, file);
        }
        // Where a file system has no such mode, this fails and the program runs all the same.
        file.toFile().setExecutable(true);
        if (!isWhole(file)) throw new IOException(file + " is not executable, or differs from the checksum of " + packed);
    }

    private boolean isWhole(Path file) throws IOException {
        if (!Files.isExecutable(file)) return false;
        try (CheckedInputStream in = new CheckedInputStream(Files.newInputStream(file), new CRC32())) {
            in.transferTo(OutputStream.nullOutputStream());
            return in.getChecksum().getValue() == crc32;
        }
    }

    /** Runs the program once, because a policy such as AppLocker's does not show in the file's mode. */
    private static Path tried(Path file) throws IOException {
        Process process = new ProcessBuilder(file.toString(), "version").redirectErrorStream(true).start();
        String said = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        if (process.onExit().join().exitValue() != 0) throw new IOException(file + " does not run: " + said);
        return file;
    }
}

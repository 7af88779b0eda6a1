#!/usr/bin/env bash
# The broker's share of a suite of Spring Boot tests, with @EmbeddedKafka and with @EmbeddedSluice, as a table in
# Markdown: spring.sh > TABLE
#
# Each class sends a record to the application of compat-tests/jvm/spring and waits for its listener. One suite has
# a context for each class, as with @DirtiesContext or differing attributes. The other has one cached context.
# A run is a JVM from start to exit. The broker's share is a run's time minus that of the same suite without the
# annotation, whose clients use a broker that is already running. A first round is discarded. The cached
# suite runs five times as many rounds, because the share in it is small beside the noise.
#
#   CLASSES (20)   ROUNDS (3)   SUITES (own cached)   BOOT (4.2.0: a release of Spring Boot 4)   SLUICE (bin/sluice)
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")/../.."
classes=${CLASSES:-20} rounds=${ROUNDS:-3} boot=${BOOT:-4.2.0} binary=$(realpath "${SLUICE:-bin/sluice}")
work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
version=0.0.0 repository=$work/maven
install -D "$binary" "$work/binaries/linux-$(go env GOARCH)/sluice"
packaging/maven/build "$repository" "$version" "$work/binaries" >&2
source compat-tests/jvm/tools.sh
cp -R compat-tests/jvm/spring "$work"
cd "$work/spring"
rm -r src/test

declare -A annotations=(
  [kafka]='@org.springframework.kafka.test.context.EmbeddedKafka(topics = "orders")'
  [sluice]='@sluice.spring.EmbeddedSluice(topics = "orders")'
  [running]=''
)
declare -A contexts=([own]='@org.springframework.test.annotation.DirtiesContext' [cached]='')

mkdir -p src/test/java/shop
cat > src/test/java/shop/Suite.java <<'END'
package shop;

import java.util.UUID;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Assertions;
import org.junit.jupiter.api.Test;
import org.junit.platform.engine.discovery.DiscoverySelectors;
import org.junit.platform.launcher.core.LauncherDiscoveryRequestBuilder;
import org.junit.platform.launcher.core.LauncherFactory;
import org.junit.platform.launcher.listeners.SummaryGeneratingListener;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;
import org.springframework.kafka.core.KafkaTemplate;

@SpringBootTest
public abstract class Suite {
    @Autowired KafkaTemplate<String, String> kafka;
    @Autowired Shop shop;

    @Test
    void billsAnOrder() throws Exception {
        String order = UUID.randomUUID().toString();
        kafka.send("orders", order).get();
        Assertions.assertEquals(order, shop.billed.poll(2, TimeUnit.MINUTES));
    }

    public static void main(String[] classes) {
        var request = LauncherDiscoveryRequestBuilder.request();
        for (String name : classes) request.selectors(DiscoverySelectors.selectClass(name));
        var results = new SummaryGeneratingListener();
        LauncherFactory.create().execute(request.build(), results);
        results.getSummary().printFailuresTo(new java.io.PrintWriter(System.err));
        System.exit(results.getSummary().getTestsSucceededCount() == classes.length ? 0 : 1);
    }
}
END
for context in "${!contexts[@]}"; do
  for broker in "${!annotations[@]}"; do
    for ((n = 1; n <= classes; n++)); do
      name=${context}_${broker}_$n
      echo "package shop; ${annotations[$broker]} ${contexts[$context]} class $name extends Suite {}" > "src/test/java/shop/$name.java"
    done
  done
done
# @EmbeddedKafka would leave the producer's own address in place.
sed -i '/127.0.0.1:1$/d' src/main/resources/application.properties
maven -q -Dboot.version="$boot" -P boot4 test-compile \
  org.apache.maven.plugins:maven-dependency-plugin:3.8.1:build-classpath -Dmdep.outputFile=class-path >&2

measure() ( # CONTEXT BROKER: prints the milliseconds of one run
  set -e
  address=127.0.0.1:1 # Each annotation replaces it.
  if [ "$2" = running ]; then
    # The broker ends with this subshell, which holds its standard input.
    coproc "$binary" serve --ephemeral --listen 127.0.0.1:0 --admin off --set num.partitions=2 --log-format json --stop-with-stdin 2>&1
    address=$(sed -nE '/"msg":"ready"/ { s/.*"address":"([^"]+)".*/\1/p; q }' <&"${COPROC[0]}")
    "$binary" topic create orders --partitions 2 -b "$address" > /dev/null
  fi
  mapfile -t names < <(seq -f "shop.$1_$2_%g" "$classes")
  began=$(date +%s%3N)
  XDG_CACHE_HOME=$work/cache java -cp "target/test-classes:target/classes:$(< class-path)" -Djava.io.tmpdir="$work" \
    -Dspring.kafka.bootstrap-servers="$address" shop.Suite "${names[@]}" > log 2>&1 || { tail -n 50 log >&2; exit 1; }
  echo $(($(date +%s%3N) - began))
)

declare -A last_round=([own]=$rounds [cached]=$((5 * rounds)))
for context in ${SUITES:-own cached}; do
  for ((round = 0; round <= last_round[$context]; round++)); do
    order=(kafka running sluice)
    ((round % 2)) || order=(sluice running kafka)
    for broker in "${order[@]}"; do
      ms=$(measure "$context" "$broker")
      echo "round $round of ${last_round[$context]}, $context context, $broker: $ms ms" >&2
      ((round == 0)) || echo "$context $broker $ms" >> results
    done
  done
done

echo "$classes classes, Spring Boot $boot, seconds: the median and range of $rounds rounds, or ${last_round[cached]} with a cached context. Load average at the end: $(cut -d ' ' -f 1 /proc/loadavg)."
echo
python3 - <<'END'
from collections import defaultdict
from statistics import median

seconds = defaultdict(list)
for line in open("results"):
    context, broker, ms = line.split()
    seconds[context, broker].append(int(ms) / 1000)

print("| suite | broker already running | `@EmbeddedKafka` | `@EmbeddedSluice` | Kafka's share | Sluice's share | ratio |")
print("|---|---|---|---|---|---|---|")
for context, title in ("own", "a context for each class"), ("cached", "one cached context"):
    if (context, "sluice") not in seconds:
        continue
    runs = [seconds[context, broker] for broker in ("running", "kafka", "sluice")]
    kafka, sluice = (median(run) - median(runs[0]) for run in runs[1:])
    ratio = f"{kafka / sluice:.1f}" if sluice > 0 else "none: Sluice's share is below the noise"
    cells = [f"{median(run):.2f} ({min(run):.2f}–{max(run):.2f})" for run in runs]
    print("|", " | ".join([title, *cells, f"{kafka:.2f}", f"{sluice:.2f}", ratio]), "|")
END

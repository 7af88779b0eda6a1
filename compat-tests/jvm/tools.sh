# shellcheck shell=bash
# Maven and Gradle for the projects here. The caller sets $repository to the directory with Sluice's
# artifacts, and $version to their version.
: "${repository:?}" "${version:?}"
jvm_cache=${XDG_CACHE_HOME:-$HOME/.cache}/sluice/jvm
# Maven never fetches a version twice, so it would test the artifacts of an earlier run.
rm -rf "$jvm_cache/maven/sluice"
unset SLUICE # The binary must come from the artifact.

maven() {
  mvn -B -ntp -Dstyle.color=never -Dmaven.repo.local="$jvm_cache/maven" \
    -Dsluice.repository="file://$repository" -Dsluice.version="$version" "$@"
}

gradle() {
  local prefix=$jvm_cache/gradle-9.3.1
  [ -x "$prefix/bin/gradle" ] || micromamba create -qy -p "$prefix" --override-channels -c conda-forge --no-deps gradle=9.3.1
  "$prefix/bin/gradle" --no-daemon --console plain --gradle-user-home "$jvm_cache/gradle" \
    -Psluice.repository="file://$repository" -Psluice.version="$version" "$@"
}

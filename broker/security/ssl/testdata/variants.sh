#!/usr/bin/env bash
# Derives less common forms of the stores that make.sh has made. Kafka reads all of them.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
export LC_ALL=C.UTF-8
rm -f variant-*
convert() { keytool -importkeystore -noprompt -srcstorepass opensesame "$@"; }

# The CA is imported before the key.
keytool -keystore variant-ca-first.p12 -storepass opensesame -noprompt -importcert -alias CARoot -file authority.pem
convert -srckeystore broker.jks -srcalias node -destkeystore variant-ca-first.p12 -deststorepass opensesame

convert -srckeystore broker.jks -srcalias node -destkeystore variant-umlaut.jks -deststoretype JKS -deststorepass pässwort -destkeypass pässwort

openssl pkcs8 -topk8 -v1 PBE-SHA1-3DES -in key.pem -passout pass:opensesame | cat - chain.pem > variant-3des.pem
openssl ec -in key.pem -aes128 -passout pass:opensesame | cat - chain.pem > variant-proc-type.pem
openssl pkcs12 -export -in broker.pem -passout pass:opensesame -macalg sha384 -out variant-sha384.p12
openssl pkcs12 -export -in broker.pem -passout pass:opensesame -nomac -out variant-no-mac.p12
openssl req -x509 -key key.pem -subj /CN=old-root -set_serial -1 -days 36500 | cat - authority.pem > variant-negative-serial.pem

# keytool cannot give a PKCS #12 key a password of its own, but Java's API can.
jshell -s - <<'JAVA'
var store = java.security.KeyStore.getInstance(new File("broker.p12"), "opensesame".toCharArray());
store.setKeyEntry("node", store.getKey("node", "opensesame".toCharArray()), "openthekey".toCharArray(), store.getCertificateChain("node"));
try (var out = new FileOutputStream("variant-key-password.p12")) { store.store(out, "opensesame".toCharArray()); }
JAVA

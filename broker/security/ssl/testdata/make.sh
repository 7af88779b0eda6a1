#!/usr/bin/env bash
# Makes the key stores and trust stores that the tests read, with the programs that people make theirs with. All passwords are "opensesame", that of
# the private key in other-key-password.jks is "openthekey". They are valid for a hundred years.
set -euo pipefail
cd "$(dirname "${BASH_SOURCE[0]}")"
rm -f ./*.jks ./*.p12 ./*.pem
kt() { keytool -storepass opensesame -noprompt "$@"; }
entity() { # STORE-TYPE FILE NAME [OPTIONS OF genkeypair]: a key whose certificate the authority has signed
  local type=$1 file=$2 name=$3; shift 3
  kt -keystore "$file" -storetype "$type" -genkeypair -alias node -keyalg EC -groupname secp256r1 -dname "CN=$name" -validity 36500 "$@"
  local pass=(); [[ " $* " != *" -keypass "* ]] || pass=(-keypass openthekey)
  kt -keystore "$file" -certreq -alias node "${pass[@]}" |
    kt -keystore authority.p12 -gencert -alias authority -validity 36500 -rfc -ext "san=dns:$name,dns:localhost,dns:node1,dns:node2,dns:node3,ip:127.0.0.1" > signed.pem
  kt -keystore "$file" -importcert -alias authority -file authority.pem
  kt -keystore "$file" -importcert -alias node "${pass[@]}" -file signed.pem
  kt -keystore "$file" -delete -alias authority
  rm signed.pem
}
kt -keystore authority.p12 -storetype PKCS12 -genkeypair -alias authority -keyalg EC -groupname secp256r1 -dname "CN=authority" -validity 36500 -ext bc:c
kt -keystore authority.p12 -exportcert -alias authority -rfc -file authority.pem
entity PKCS12 broker.p12 broker.test
entity JKS broker.jks broker.test
entity JKS other-key-password.jks broker.test -keypass openthekey
entity PKCS12 client.p12 client.test
entity PKCS12 renamed.p12 renamed.test
kt -keystore trust.p12 -storetype PKCS12 -importcert -alias authority -file authority.pem
kt -keystore trust.jks -storetype JKS -importcert -alias authority -file authority.pem
# keytool alone makes certificates that name the host in their subject only.
kt -keystore subject-only.p12 -storetype PKCS12 -genkeypair -alias node -keyalg RSA -dname "CN=broker.test" -validity 36500
openssl pkcs12 -in broker.p12 -passin pass:opensesame -nokeys | sed -n '/BEGIN/,/END/p' > chain.pem
openssl pkcs12 -in broker.p12 -passin pass:opensesame -nocerts -nodes | sed -n '/BEGIN/,/END/p' > key.pem
openssl pkcs8 -topk8 -in key.pem -passout pass:opensesame -out encrypted-key.pem
cat encrypted-key.pem chain.pem > encrypted.pem
cat key.pem chain.pem > broker.pem
openssl ec -in key.pem -out openssl-key.pem
rm authority.p12
./variants.sh

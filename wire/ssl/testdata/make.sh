#!/bin/bash
# make.sh CLASSPATH: writes throw-away stores into stores/, and Kafka's verdict on each line of
# cases.txt into java17.txt. It needs OpenSSL 3, Java 17, and the jars of Kafka's clients.
set -eu
cd "$(dirname "$0")"; here=$PWD; work=$(mktemp -d); trap 'rm -r "$work"' EXIT; cd "$work"
out=$here/stores; rm -rf "$out"; mkdir "$out"
legacy='-provider legacy -provider default' names=subjectAltName=DNS:localhost,IP:127.0.0.1
authority=basicConstraints=critical,CA:TRUE

# cert NAME ISSUER COMMON_NAME EXTENSIONS [OPTIONS]: NAME.pem has the key and the chain.
cert() {
  local name=$1 issuer=$2 subject=$3 extensions=$4 by; shift 4
  openssl genpkey -quiet ${KEY:--algorithm EC -pkeyopt ec_paramgen_curve:P-256} -out $name.key
  [ $issuer = $name ] && by="-key $name.key" || by="-CA $issuer.crt -CAkey $issuer.key"
  openssl req -new -key $name.key -subj "/CN=$subject" |
    openssl x509 -req $by -days 36500 -extfile <(printf "$extensions") -out $name.crt "$@" 2>/dev/null
  cat $name.crt $([ $issuer = $name ] || echo $issuer.chain) > $name.chain
  cat $name.key $name.chain > $name.pem
}
leaf() { cert "$@"; cp $1.pem "$out"; }
rsa() { KEY='-algorithm RSA' "$@"; }
p12() { local name=$1; shift; openssl pkcs12 -export -in node.pem -passout pass:store-pw -out "$out/$name.p12" "$@"; }
encrypt() {
  local name=$1; shift
  openssl pkcs8 -topk8 -in node.key -passout pass:key-pw $legacy "$@" | cat - node.chain > "$out/$name.pem"
}

rsa cert ca ca 'test CA' $authority
cert negative-ca negative-ca 'negative CA' $authority -set_serial -5
cert expired-ca expired-ca 'expired CA' $authority -days -1
cert mail-ca mail-ca 'mail CA' "$authority\nextendedKeyUsage=emailProtection"
cert old-ca old-ca 'version 1 CA' '' -sha1
cert no-ca no-ca 'not a CA' basicConstraints=CA:FALSE
KEY='-algorithm EC -pkeyopt ec_paramgen_curve:brainpoolP256r1' cert brainpool brainpool 'brainpool CA' $authority
cert foreign foreign 'test CA' $authority
cert middle ca 'middle CA' "$authority,pathlen:0" -sha1
cert too-deep middle 'deep CA' $authority -sha1
cert expired-middle ca 'expired middle CA' $authority -sha1 -days -1
cert limited ca 'limited CA' "$authority\nnameConstraints=critical,permitted;DNS:example.org"
cert directory ca 'directory CA' "$authority\nnameConstraints=permitted;dirName:d\n[d]\nO=other"
cat {negative-ca,brainpool,ca,expired-ca,mail-ca,old-ca,no-ca}.crt > "$out/cas.pem"

leaf node ca node $names
rsa cert second ca second $names
cert self self self $names
cert third ca third $names
cert client-only ca client "$names\nextendedKeyUsage=clientAuth"
cert server-only ca server "$names\nextendedKeyUsage=serverAuth"
for ca in negative-ca expired-ca mail-ca old-ca no-ca foreign middle too-deep expired-middle directory; do
  leaf below-$ca $ca node $names -sha1
done
cert forged-ca node 'test CA' $authority -sha1 # by a user, with the name of the real CA
leaf forged forged-ca node $names -sha1
leaf negative ca node $names -set_serial -7
leaf sha1 ca node $names -sha1
leaf md5 ca node $names -md5
leaf sha1-expired ca node $names -sha1 -days -1
leaf sha1-server-only ca node "$names\nextendedKeyUsage=serverAuth" -sha1
leaf sha1-no-signing ca node "$names\nkeyUsage=keyAgreement" -sha1
leaf sha1-netscape ca node "$names\nnsCertType=server" -sha1
leaf sha1-critical ca node "$names\n1.2.3.4=critical,ASN1:NULL" -sha1
leaf cn ca LocalHost ''
leaf cn-address ca 127.0.0.1 ''
leaf cn-beside-address ca localhost subjectAltName=IP:127.0.0.1
leaf cn-beside-name ca localhost subjectAltName=DNS:other
leaf cn-wildcard ca '*.example.org' ''
leaf cn-star ca '*' ''
leaf cn-twice ca 'first/CN=localhost' ''
leaf cn-limited limited localhost ''
leaf cn-within-limits limited c1.example.org ''
leaf part-wildcard ca node 'subjectAltName=DNS:kafka-*.example.org'

for scheme in SHA1-3DES SHA1-RC2-40 SHA1-RC2-128 SHA1-RC4-40 SHA1-RC4-128 MD5-DES; do encrypt $scheme -v1 PBE-$scheme; done
encrypt AES -v2 aes-256-cbc
encrypt scrypt -scrypt -scrypt_N 16
sed 's/$/\r/' node.pem > "$out/crlf.pem"
{ printf '\xef\xbb\xbf'; cat node.pem; } > "$out/bom.pem"
tr '\n' ' ' < node.pem > "$out/one-line.pem"
cat node.chain node.key > "$out/key-last.pem"
openssl ec -in node.key 2>/dev/null | cat - node.chain > "$out/sec1.pem"
openssl x509 -in ca.crt -trustout -addtrust serverAuth > "$out/trusted.pem"
p12 openssl
openssl pkcs12 -in "$out/openssl.p12" -passin pass:store-pw -nodes > "$out/bag-attributes.pem"
p12 legacy -legacy
p12 no-mac -nomac -certpbe NONE
p12 sha512 -macalg sha512 -certpbe aes-128-cbc -keypbe aes-256-cbc
p12 empty-password -passout pass:
openssl pkcs12 -export -nokeys -in ca.crt -passout pass:store-pw -out "$out/unmarked.p12"

java -cp "$1" "$here/Oracle.java" "$out" "$here/cases.txt" > "$here/java17.txt"

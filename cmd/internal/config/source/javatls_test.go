package source

import (
	"errors"
	"fmt"
	"maps"
	"path/filepath"
	"testing"

	"yakt/integration/harness"
)

const (
	tlsServer  = "listener.security.protocol.map=CONTROLLER:SSL\n"
	tlsClient  = "security.protocol=SSL\n"
	revocation = "-D" + revocationProperty + "=true"

	// java21Policies has the lists of disabled algorithms with which recent JDKs come.
	java21Policies = "jdk.tls.disabledAlgorithms=SSLv3, TLSv1, TLSv1.1, DTLSv1.0, RC4, DES, MD5withRSA, DH keySize < 1024, " +
		"EC keySize < 224, 3DES_EDE_CBC, anon, NULL, ECDH, TLS_RSA_*, rsa_pkcs1_sha1 usage HandshakeSignature, include jdk.disabled.namedCurves\n" +
		"jdk.certpath.disabledAlgorithms=MD2, MD5, SHA1 jdkCA & usage TLSServer, RSA keySize < 1024, DSA keySize < 1024, \\\n" +
		"  EC keySize < 224, SHA1 usage SignedJAR & denyAfter 2019-01-01\n" +
		"jdk.disabled.namedCurves=secp112r1, secp224r1, secp256k1, sect283k1, X9.62 prime192v2, brainpoolP256r1\n"
)

// securityFile returns the option that names a file with security properties.
func securityFile(t *testing.T, content string) string {
	return "-D" + securityFileProperty + "=" + write(t, t.TempDir(), "java.security", content)
}

// javaStore returns the options that name a store of the harness.
func javaStore(property string, ca *harness.CA, file string) string {
	return fmt.Sprintf("-D%s=%s -D%[1]sPassword=secret", property, filepath.Join(ca.Dir, file))
}

func TestOptionsThatYAKtWouldBreakAreRefusedByName(t *testing.T) {
	dir := t.TempDir()
	const disabled = "jdk.tls.disabledAlgorithms="
	for _, c := range []struct{ option, want string }{
		{revocation, "KAFKA_OPTS: cannot apply Java's option -D" + revocationProperty},
		{"-D" + revocationProperty + "=TRUE", revocationProperty},
		{"@" + write(t, dir, "options", "# TLS\n-Xmx1g '"+revocation+"'"), revocationProperty},
		{"-XX:VMOptionsFile=" + write(t, dir, "vm", revocation), revocationProperty},
		{"@" + filepath.Join(dir, "missing"), "unreadable"},
		{"-D" + trustStoreProperty + "=NONE -D" + trustStoreProperty + "Type=PKCS11", trustStoreProperty},
		{javaStore(trustStoreProperty, harness.NewCA(t), "trust.p12") + "hunter2", trustStoreProperty},
		{"-D" + keyStoreProperty + "=" + filepath.Join(dir, "missing"), keyStoreProperty},
		{securityFile(t, disabled+"SSLv3, RSA keySize < 2048"), securityFileProperty + ": jdk.tls.disabledAlgorithms disables RSA keySize < 2048,"},
		{securityFile(t, disabled+"EC keySize < 384"), "EC keySize < 384"},
		{securityFile(t, disabled+"TLSv1.2, TLSv1.3"), "TLSv1.2 and TLSv1.3"},
		{securityFile(t, disabled+"AES_128_CBC"), "AES_128_CBC"},
		{securityFile(t, disabled+"ChaCha20-Poly1305"), "ChaCha20-Poly1305"},
		{securityFile(t, disabled+"TLS_ECDHE_*_CBC_SHA"), "TLS_ECDHE_*_CBC_SHA"},
		{securityFile(t, "jdk.certpath.disabledAlgorithms=MD5, SHA1"), "disables SHA1,"},
		{securityFile(t, "jdk.disabled.namedCurves=secp256r1"), "secp256r1"},
		{securityFile(t, "include=other"), "include"},
		{securityFile(t, "security.provider.1=org.bouncycastle.jcajce.provider.BouncyCastleFipsProvider"), "FIPS"},
		{"-D" + securityFileProperty + "=" + dir, "readable file"},
		{"-D" + disabled + "TLS_AES_128_GCM_SHA256", "-Djdk.tls.disabledAlgorithms"},
		{"-Djdk.tls.namedGroups=secp384r1", groupsProperty},
		{"-Djdk.tls.server.cipherSuites=TLS_AES_256_GCM_SHA384 -Djdk.tls.client.cipherSuites=TLS_AES_256_GCM_SHA384", "cipherSuites"},
		{"-Djdk.tls.server.SignatureSchemes=ed25519 -Djdk.tls.client.SignatureSchemes=ed25519", "SignatureSchemes"},
	} {
		for content, isClient := range map[string]bool{tlsServer: false, tlsClient: true} {
			_, err := read(t, content, Input{Environ: opts(c.option), Client: isClient})
			if says(t, fmt.Sprint(err), c.want); !errors.Is(err, ErrJavaOption) {
				t.Errorf("%s with %s: %v", content, c.option, err)
			}
		}

		if _, err := read(t, "node.id=1", Input{Environ: opts(c.option), Variables: true}); err != nil {
			t.Errorf("%s stops a node without TLS: %v", c.option, err)
		}
	}
}

func TestEachVariableOfKafkasScriptsCounts(t *testing.T) {
	for _, variable := range []string{"JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "_JAVA_OPTIONS", "KAFKA_JMX_OPTS", "KAFKA_HEAP_OPTS", "EXTRA_ARGS"} {
		_, err := read(t, tlsServer, Input{Environ: []string{variable + "=" + revocation, "KAFKA_OPTS=-Xmx1g"}})
		says(t, fmt.Sprint(err), variable+": cannot apply")
	}
}

func TestHarmlessOptionsChangeNothing(t *testing.T) {
	const (
		ownStores = "ssl.truststore.location=own\nssl.keystore.location=own\n"
		gcmOnly   = "ssl.cipher.suites=TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384\n"
	)
	for _, c := range []struct{ keys, option string }{
		{"", "-Djava.security.egd=file:/dev/urandom -Djavax.net.debug=ssl -Djdk.tls.ephemeralDHKeySize=2048 -Dcom.redhat.fips=false"},
		{"", revocation + " -D" + revocationProperty + "=false -Dcom.sun.security.enableCRLDP=true"},
		{"", "-Djdk.tls.client.protocols=TLSv1.2 -Djdk.tls.server.protocols=TLSv1.1,TLSv1.2"},
		{"", "-Djdk.tls.disabledAlgorithms=SSLv3,TLSv1,TLSv1.1 -Djdk.tls.namedGroups=x25519,secp256r1,secp384r1,secp521r1,x448"},
		{"", securityFile(t, "networkaddress.cache.ttl=30\nsecurity.provider.1=SUN")},
		{"", securityFile(t, java21Policies)},
		{"", "-D" + securityFileProperty + "==" + filepath.Join(t.TempDir(), "missing")},
		{ownStores, "-D" + trustStoreProperty + "=jmx -D" + keyStoreProperty + "=jmx"},
		{gcmOnly, securityFile(t, "jdk.tls.disabledAlgorithms=AES_128_CBC, TLS_AES_128_GCM_SHA256")},
		{gcmOnly, "-Djdk.tls.server.cipherSuites=OTHER -Djdk.tls.client.cipherSuites=OTHER"},
		{"ssl.enabled.protocols=TLSv1.2,TLSv1.3", "-Djdk.tls.client.protocols=TLSv1.3 -Djdk.tls.server.protocols=TLSv1.3"},
		{"ssl.enabled.protocols=TLSv1.3", "-Djdk.tls.disabledAlgorithms=TLSv1.2,AES_128_CBC"},
	} {
		for content, isClient := range map[string]bool{tlsServer + c.keys: false, tlsClient + c.keys: true} {
			alone, _ := read(t, content, Input{Client: isClient})
			l, err := read(t, content, Input{Environ: opts(c.option), Client: isClient, Variables: true})
			if err != nil || !maps.Equal(texts(l), texts(alone)) {
				t.Errorf("%s with %s\ngot %q, %v", content, c.option, texts(l), err)
			}
		}
	}
}

func TestOptionsTurnOffAVersionOfTLS(t *testing.T) {
	for option, want := range map[string]string{
		securityFile(t, "jdk.tls.disabledAlgorithms=TLSv1.2, AES_128_CBC"): "TLSv1.3",
		"-Djdk.tls.disabledAlgorithms=TLSv1.3":                             "TLSv1.2",
		"-Djdk.tls.server.protocols=TLSv1.3":                               "TLSv1.3",
		"-Djdk.tls.client.protocols=TLSv1.3":                               "",
	} {
		l, err := read(t, tlsServer, Input{Environ: opts(option)})
		if got := l.text("listener.name.controller." + protocolsKey); got != want || err != nil {
			t.Errorf("%s: the protocols are %q, want %q; %v", option, got, want, err)
		}
	}
}

func TestJavasTrustStoreIsOnlyForListenersWithoutOne(t *testing.T) {
	in := Input{Environ: opts(javaStore(trustStoreProperty, harness.NewCA(t), "trust.p12"))}
	l, err := read(t, "controller.listener.names=A,B,C\nlistener.security.protocol.map=A:SSL,B:SASL_SSL,C:PLAINTEXT\n"+
		"listener.name.a.ssl.truststore.location=own", in)
	if err != nil {
		t.Fatal(err)
	}
	for listener, want := range map[string]string{"a": "own", "b": "trust.p12", "c": "."} {
		if got := filepath.Base(l.text("listener.name." + listener + ".ssl.truststore.location")); got != want {
			t.Errorf("the listener %s trusts %s, want %s", listener, got, want)
		}
	}

	_, err = read(t, tlsServer+"ssl.truststore.location=", in)
	says(t, fmt.Sprint(err), trustStoreProperty, "has no value")
}

func TestJavasKeyStoreReplacesNoLogin(t *testing.T) {
	l, err := read(t, "security.protocol=SASL_SSL", Input{Environ: opts("-D" + keyStoreProperty + "=jmx"), Client: true})
	if err != nil || l.text("ssl.keystore.location") != "" {
		t.Errorf("got %q, %v", texts(l), err)
	}
	says(t, fmt.Sprint(l.Warnings), keyStoreProperty)
}

func TestOptionsCountForTheIssuerOfTokens(t *testing.T) {
	const (
		server = "listener.security.protocol.map=CONTROLLER:SASL_PLAINTEXT\nsasl.enabled.mechanisms=OAUTHBEARER\n" +
			"sasl.oauthbearer.jwks.endpoint.url="
		module = "\nsasl.jaas.config=" + bearerModule + ` required ssl.truststore.location="own" ssl.enabled.protocols="TLSv1.3";`
	)
	for option, want := range map[string]string{
		"-D" + trustStoreProperty + "=company": trustStoreProperty,
		"-Djdk.tls.disabledAlgorithms=TLSv1.2": "options of the login module",
	} {
		_, err := read(t, server+"https://issuer", Input{Environ: opts(option)})
		says(t, fmt.Sprint(err), want)
		for _, content := range []string{server + "https://issuer" + module, server + "file:/keys"} {
			if _, err := read(t, content, Input{Environ: opts(option)}); err != nil {
				t.Errorf("%s\nwith %s: %v", content, option, err)
			}
		}
	}
}

package security_test

import (
	"testing"

	"yakt/cmd/internal/cmdtest"
)

// The password of this store is pässword.
const umlautStore = "../../../../wire/ssl/testdata/stores/umlaut.jks"

func TestStoresOpenWithEitherReadingOfTheirPasswords(t *testing.T) {
	const stores = "listener.security.protocol.map=CONTROLLER:SSL\n" +
		"ssl.keystore.location=" + umlautStore + "\nssl.truststore.location=" + umlautStore + "\n"
	for _, passwords := range []string{
		"ssl.keystore.password=pässword\nssl.truststore.password=pässword",
		"ssl.keystore.password=p\xe4ssword\nssl.truststore.password=pässword",
		`ssl.keystore.password=p\u00e4ssword`,
	} {
		if _, err := cmdtest.ParseSettings(t, stores+passwords); err != nil {
			t.Errorf("%q: %v", passwords, err)
		}
	}
	_, err := cmdtest.ParseSettings(t, stores+"ssl.keystore.password=pössword")
	cmdtest.CheckRefused(t, err, "ssl.keystore")
}

// Package browser tests the web page in Chromium, against the built program.
//
//	chromium_test.go  starts and drives the browser
//	page_test.go      failures, strangers' text, credentials and size
//	answers_test.go   the guarantee, searches, links and paging
//	phone_test.go     remedies and dialogs on a narrow screen
//
// All tests belong to the part browser of the soak. They need Debian's packages chromium and
// libnss3-tools, or their equivalents.
package browser

import (
	"os"
	"testing"

	"yakt/integration/harness"
)

func TestMain(m *testing.M) { os.Exit(harness.Main(m)) }

package harness

import _ "yakt/integration/harness/testenv" // No program that a test starts may inherit the caller's settings.

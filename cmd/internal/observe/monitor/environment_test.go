package monitor

import _ "yakt/integration/harness/testenv"

package report

import _ "yakt/integration/harness/testenv"

package query

import _ "yakt/integration/harness/testenv"

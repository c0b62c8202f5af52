package configs

import _ "yakt/integration/harness/testenv"

package sasl

import _ "yakt/integration/harness/testenv"

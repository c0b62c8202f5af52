package takeover

import _ "yakt/integration/harness/testenv"

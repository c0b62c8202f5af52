package refusals

import _ "yakt/integration/harness/testenv"

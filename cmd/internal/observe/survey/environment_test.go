package survey

import _ "yakt/integration/harness/testenv"

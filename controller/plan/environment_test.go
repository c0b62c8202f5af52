package plan

import _ "yakt/integration/harness/testenv"

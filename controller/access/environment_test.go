package access

import _ "yakt/integration/harness/testenv"

package histogram

import _ "yakt/integration/harness/testenv"

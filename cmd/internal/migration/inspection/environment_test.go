package inspection

import _ "yakt/integration/harness/testenv"

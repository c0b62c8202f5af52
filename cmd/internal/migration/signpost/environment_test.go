package signpost

import _ "yakt/integration/harness/testenv"

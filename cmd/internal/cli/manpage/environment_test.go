package manpage

import _ "yakt/integration/harness/testenv"

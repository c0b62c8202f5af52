import re

import schemathesis


@schemathesis.check
def valid_body_is_understood(ctx, response, case):
    """Only Kafka's rules may refuse a body that fits its schema, never the parser of httpapi."""
    if response.status_code == 400 and case.meta and case.meta.generation.mode.is_positive:
        detail = response.json()["detail"]
        assert not re.match(r"Unknown field|The (body|config \".*\" must|field \w+ (must|is missing))", detail), detail

"""The syntax of HTTP and Redis responses, for the modules that classify calls and describe them.

gong sees only the first bytes of a message, so all of this accepts a message that is cut off.
"""

import re
from typing import Final

HTTP_STATUS: Final = re.compile(rb"HTTP/1\.\d (?P<status>(?P<code>\d{3})[ -~]*)")
"""The first line of a response. `status` is the code with its reason phrase."""
REDIS_NIL: Final = rb"(?:[$*]-1|_)\r\n"
"""A pattern for the null string and the null array of RESP2, and the null of RESP3."""

_CHUNK_SIZE: Final = re.compile(rb"(?:\A|\r\n)[\da-fA-F]+\r\n")


def http_body(message: bytes) -> bytes:
    """Return the body of a request or a response, without the sizes of its chunks."""
    head, _, body = message.partition(b"\r\n\r\n")
    is_chunked = b": chunked" in head.lower()
    return _CHUNK_SIZE.sub(b"", body) if is_chunked else body

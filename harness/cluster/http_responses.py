"""An HTTP response, and the error of a request that was not acknowledged.

The clients of a stack create them, and a run reads them to recognise rate limits and outages.
"""

import json as json_module
import zlib
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Any, Final

_ZLIB_OR_GZIP: Final = zlib.MAX_WBITS | 32


@dataclass(frozen=True, slots=True)
class HttpResponse:
    """A complete HTTP response. The names of its headers ignore case.

    The values of a repeated header are joined with commas.
    """

    status: int
    headers: Mapping[str, str]
    body: bytes
    cookies: Mapping[str, str] = field(default_factory=dict)
    """The value of each cookie that the response sets."""

    @property
    def text(self) -> str:
        """The body, decompressed and decoded as UTF-8."""
        return self._decompressed().decode(errors="replace")

    def json(self) -> Any:  # noqa: ANN401 - any JSON value
        """Return the value of a JSON body."""
        return json_module.loads(self._decompressed())

    def _decompressed(self) -> bytes:
        if self.body and self.headers.get("content-encoding", "").lower() in {"gzip", "deflate"}:
            return zlib.decompress(self.body, _ZLIB_OR_GZIP)
        return self.body


class HttpError(OSError):
    """A request was not acknowledged. `response` is None if no complete response arrived."""

    def __init__(self, message: str, response: HttpResponse | None = None) -> None:
        super().__init__(message)
        self.response = response

"""What a test's client uses to call the roles of a stack, and what HTTP says about an outcome.

    2xx                                   acknowledged
    4xx, or no connection                 refused: the request had no effect
    408, 409, 3xx, 5xx, no response       unknown

An operation may send several requests. It counts as refused only if none of them may have had an
effect, so a retry that is refused does not hide an earlier attempt that timed out.
"""

import json as json_module
from collections.abc import Collection, Iterable, Mapping
from contextlib import closing
from dataclasses import dataclass, field
from http import HTTPStatus
from http.client import HTTPConnection, HTTPException, HTTPResponse
from http.cookiejar import CookieJar, DefaultCookiePolicy
from io import IOBase
from string import punctuation
from typing import Any, Final
from urllib.parse import quote, urlencode
from urllib.request import Request

lazy from urllib3 import encode_multipart_formdata

from gong.harness.adapters import Node, NotExecuted
from gong.harness.applications.stack.overdue import OverdueRequests
from gong.harness.cluster.http_responses import HttpError, HttpResponse
from gong.harness.cluster.interface import MAIN

TIMEOUT_S: Final = 5.0
_UNCERTAIN: Final = (HTTPStatus.REQUEST_TIMEOUT, HTTPStatus.CONFLICT)
"""A conflict often means that an attempt of the same request has already taken effect."""
_SAFE: Final = ("GET", "HEAD", "OPTIONS")
_QUOTED_MAX: Final = 100


@dataclass(slots=True)
class OperationState:
    """What one client has done in its current operation."""

    node: Node | None = None
    """The node that it called last."""
    may_have_effect: bool = False
    has_written: bool = False
    """Whether gong itself has sent a request that may have had an effect."""
    has_given_address: bool = False
    has_own_library: bool = False
    """Whether the client took an address when it was created. gong cannot see what it sends there."""
    cookies: CookieJar = field(default_factory=lambda: CookieJar(_AsInProduction()))
    """These outlast the operation. All roles share them, as the ports of one host do."""
    overdue: OverdueRequests = field(default_factory=OverdueRequests)


class _AsInProduction(DefaultCookiePolicy):
    """Ignores `Secure` and `Domain`, because a test has neither the site's TLS nor its name."""

    def _allow(self, *_: object, **__: object) -> bool:
        return True

    set_ok_domain = return_ok_domain = domain_return_ok = return_ok_secure = _allow


class _Headers(dict[str, str]):
    """Has its names in lower case, and finds them in any case."""

    def __getitem__(self, name: str) -> str:
        return super().__getitem__(name.lower())

    def __contains__(self, name: object) -> bool:
        return super().__contains__(str(name).lower())

    def get(self, name: str, default: Any = None) -> Any:  # noqa: ANN401 - as for any dictionary
        return super().get(name.lower(), default)


class Refused(HttpError, NotExecuted):
    """A request was refused, and nothing else in its operation may have had an effect."""


class Handle:
    """One node of a role, as the clients reach it."""

    def __init__(self, node: Node, url: str, state: OperationState) -> None:
        self.node, self._url, self._state = node, url, state

    def note_called(self) -> None:
        """Note a request to the node that has no effect."""
        self._state.node = self.node

    def address_of(self, port: str) -> str:
        """Return the `host:port` of one of the role's further `ports`."""
        self.note_sent()
        self._state.has_given_address = True
        return self.node.address(port)

    def note_sent(self) -> None:
        """Note a request to the node whose effect gong cannot tell."""
        self._state.node, self._state.may_have_effect = self.node, True

    def note_done(self) -> None:
        """Note that a request which may have had an effect has succeeded."""
        self._state.has_written = True

    @property
    def address(self) -> str:
        """The `host:port` for a client library of your own."""
        self.note_sent()
        self._state.has_given_address = True
        return self.node.address()

    @property
    def url(self) -> str:
        """The URL for a client library of your own."""
        return self._url.format(self.address)


class HttpHandle(Handle):
    """A service that speaks HTTP. Each request uses a new connection, and none is retried."""

    def __init__(self, node: Node, url: str, state: OperationState, *, port: str = MAIN) -> None:
        super().__init__(node, url, state)
        self._port = port
        self.headers: dict[str, object] = {}
        """The headers of all further requests, such as `Authorization`."""

    @property
    def cookies(self) -> dict[str, str | None]:
        """The values of the cookies that the client keeps."""
        return {cookie.name: cookie.value for cookie in self._state.cookies}

    def clear_cookies(self) -> None:
        """Forget all cookies, as for a new visitor."""
        self._state.cookies.clear()

    def request(
        self,
        method: str,
        path: str,
        *,
        json: object = None,
        data: Mapping[str, object] | str | bytes | None = None,
        files: Mapping[str, tuple[str, bytes]] | None = None,
        params: Mapping[str, object] | None = None,
        headers: Mapping[str, object] | None = None,
        ok: Collection[int] = (),
        refused: Collection[int] = (),
        unknown: Collection[int] = (),
        timeout_s: float = TIMEOUT_S,
    ) -> HttpResponse:
        """Send a request, and return the response if it acknowledges it. Raises HttpError.

        Args:
            method: such as "POST".
            path: the path, with any query.
            json: a value to send as JSON.
            data: the fields of a form, or the body itself.
            files: the name and the contents of the file for each such field of a form.
            params: further fields of the query.
            headers: further headers.
            ok: further statuses that acknowledge the request.
            refused: further statuses that prove that it had no effect.
            unknown: further statuses that leave its outcome open.
            timeout_s: the time limit for connecting, and for each part of the response.
        """
        if not path.startswith("/"):
            raise TypeError(f"the path {path!r} must begin with a slash")
        state, what = self._state, f"{method} {path}"
        state.node, before = self.node, (state.may_have_effect, state.has_written)
        is_read = method.upper() in _SAFE
        is_uncertain = state.may_have_effect or (is_read and state.has_own_library)
        refusal = HttpError if is_uncertain else Refused
        body, described = _encoded(json, data) if files is None else _multipart(data or {}, files)
        path = _with_query(path, params or {})
        given = {**described, **self.headers, **(headers or {})}
        texts = {name: _header_text(value) for name, value in given.items() if value is not None}
        asked = Request(f"http://localhost{path}", headers=texts)
        state.cookies.add_cookie_header(asked)
        sent = {name.title(): value for name, value in asked.header_items()}
        with closing(
            HTTPConnection(self.node.address(self._port), timeout=timeout_s)
        ) as connection:
            try:
                connection.connect()
            except OSError as error:
                raise refusal(f"{what}: cannot connect to {self.node.name}: {error}") from error
            if not is_read:
                state.may_have_effect = state.has_written = True
            try:
                connection.request(method, path, body, sent)
                raw = connection.getresponse()
                state.cookies.extract_cookies(raw, asked)
                response = _read(raw)
            except (OSError, HTTPException) as error:
                raise self._no_response(what, connection, error) from error
        status = response.status
        if status in ok or (status // 100 == 2 and status not in (*refused, *unknown)):
            return response
        said = f"{what}: {status} {raw.reason}{_quoted(response)}"
        if "location" in response.headers and status not in (*refused, *unknown):
            said += "; if that acknowledges the request, pass ok="
        if status in refused or (status // 100 == 4 and status not in (*_UNCERTAIN, *unknown)):
            state.may_have_effect, state.has_written = before
            raise refusal(said, response)
        raise HttpError(said, response)

    def _no_response(self, what: str, connection: HTTPConnection, error: Exception) -> HttpError:
        said = f"{what}: no response from {self.node.name}: {error}"
        # A test that chooses its own timeout may mean to wait for an event that never occurs.
        if isinstance(error, TimeoutError) and connection.timeout == TIMEOUT_S and connection.sock:
            self._state.overdue.add(said, connection.sock)
        return HttpError(said)

    def get(self, path: str, **options: Any) -> HttpResponse:  # noqa: ANN401 - as for `request`
        """Send a GET request. See `request`."""
        return self.request("GET", path, **options)

    def post(self, path: str, **options: Any) -> HttpResponse:  # noqa: ANN401 - as for `request`
        """Send a POST request. See `request`."""
        return self.request("POST", path, **options)

    def put(self, path: str, **options: Any) -> HttpResponse:  # noqa: ANN401 - as for `request`
        """Send a PUT request. See `request`."""
        return self.request("PUT", path, **options)

    def patch(self, path: str, **options: Any) -> HttpResponse:  # noqa: ANN401 - as for `request`
        """Send a PATCH request. See `request`."""
        return self.request("PATCH", path, **options)

    def delete(self, path: str, **options: Any) -> HttpResponse:  # noqa: ANN401 - as for `request`
        """Send a DELETE request. See `request`."""
        return self.request("DELETE", path, **options)


def _read(raw: HTTPResponse) -> HttpResponse:
    headers = {name.lower(): raw.getheader(name, "") for name in raw.headers}
    pairs = (
        each.partition(";")[0].partition("=") for each in raw.headers.get_all("set-cookie", [])
    )
    cookies = {name.strip(): value.strip() for name, _, value in pairs}
    return HttpResponse(raw.status, _Headers(headers), raw.read(), cookies)


def _pairs(fields: Mapping[str, object] | Iterable[tuple[str, object]]) -> list[tuple[str, object]]:
    """Repeat a field for each of several values, and leave out None, as the library requests does."""
    return [
        (name, each)
        for name, value in (fields.items() if isinstance(fields, Mapping) else fields)
        for each in (value if isinstance(value, list | tuple | set | range) else [value])
        if each is not None
    ]


def _with_query(path: str, params: Mapping[str, object]) -> str:
    path, query = quote(path, safe=punctuation), urlencode(_pairs(params))
    return f"{path}{'&' if '?' in path else '?'}{query}" if query else path


def _as_bytes(value: object) -> bytes:
    if isinstance(value, IOBase):
        value = value.read()
    return bytes(value) if isinstance(value, bytes | bytearray) else str(value).encode()


def _header_text(value: object) -> str:
    return value.decode("latin-1") if isinstance(value, bytes) else str(value)


def _encoded(
    json: object, data: Mapping[str, object] | str | bytes | None
) -> tuple[bytes | None, dict[str, str]]:
    """Return the body of a request, and the header that describes it."""
    if json is not None:
        if data is not None:
            raise TypeError("pass either json= or data=, but not both")
        return json_module.dumps(json).encode(), {"Content-Type": "application/json"}
    if isinstance(data, Mapping):
        return urlencode(_pairs(data)).encode(), {
            "Content-Type": "application/x-www-form-urlencoded"
        }
    return data.encode() if isinstance(data, str) else data, {}


def _multipart(
    data: object, files: Mapping[str, tuple[str, bytes]]
) -> tuple[bytes, dict[str, str]]:
    """Return a form with files, and the header that describes it."""
    if not isinstance(data, Mapping):
        raise TypeError("with files=, data= must be a dictionary")
    fields = [(name, _as_bytes(value)) for name, value in _pairs(data)]
    uploads = [(name, (file, _as_bytes(contents))) for name, (file, contents) in files.items()]
    body, kind = encode_multipart_formdata([*fields, *uploads])
    return body, {"Content-Type": kind}


def _quoted(response: HttpResponse) -> str:
    """Return what the response adds to its status. An HTML page adds nothing that is short."""
    if "location" in response.headers:
        return f" to {response.headers['location']}"
    if "html" in response.headers.get("content-type", ""):
        return ""
    text = " ".join(response.text.split())[:_QUOTED_MAX]
    return f": {text}" if text else ""

"""`gong.Provider`: an HTTP server that records calls, such as charges or webhooks."""

import json
import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final
from urllib.parse import urlsplit

from gong.harness.adapters.settings import Configurable
from gong.harness.applications.stack.service import names_in
from gong.harness.applications.stack.stand_ins.certificates import SERVER
from gong.harness.applications.stack.stand_ins.recording import Program, StandIn
from gong.harness.errors import InputError, as_input_error
from gong.harness.formatting.plurals import count_of

_SHOWN_MAX: Final = 300


@dataclass(frozen=True, slots=True)
class ReceivedCall:
    """A request that has taken effect. The names of its headers are in lower case.

    The values of credentials, such as that of `authorization`, are masked.
    """

    method: str
    path: str
    headers: Mapping[str, str]
    text: str
    fields: Mapping[str, Any]
    """The fields of the query, and of a form or a JSON body. Nested names have dots."""
    status: int
    response: Any


class Provider(StandIn):
    """A stand-in for an HTTP service outside the application. Raises InputError.

    Args:
        url: the address of the real service, at which the fake answers in virtual time.
        id: the field that holds a request's ID, such as "metadata.order", or a function of the
            call. Calls without an ID do not count.
        idempotency_header: a call that repeats the value of this header has no effect. It gets the
            first response again or, if its path or its fields differ, Stripe's 400 with
            `idempotency_error`.
        responses: for patterns such as "POST /v1/charges/*", a JSON value, or a pair of a status
            and a value. In its strings, `{serial}` and `{FIELD}` are replaced.
        bundles: further files of trusted certificates that an SDK brings with it.
        options: `port` and `hosts`, as for every dependency.
    """

    variable, url = "", "http://{}"

    def __init__(
        self,
        url: str | None = None,
        *,
        id: str | Callable[[ReceivedCall], object] = "id",  # noqa: A002 - as for `exactly_once`
        idempotency_header: str = "",
        responses: Mapping[str, object] | None = None,
        bundles: Sequence[str] = (),
        **options: Any,  # noqa: ANN401
    ) -> None:
        self._id, self._key = id, str(idempotency_header).lower()
        self.bundles = [*map(str, bundles if isinstance(bundles, list | tuple) else [bundles])]
        with as_input_error(ValueError, TypeError, where="Provider"):
            self._responses = [_route(*each) for each in dict(responses or {}).items()]
            if url is not None:
                parts = urlsplit(str(url))
                if parts.scheme not in {"http", "https"} or not re.search(
                    "[a-z]", parts.hostname or ""
                ):
                    raise InputError(f"{url!r} is not a URL such as https://api.example.com")
                self.has_certificate = parts.scheme == "https"
                options["hosts"] = [parts.hostname, *names_in(options.get("hosts", ()), "hosts")]
                options.setdefault("port", parts.port or (443 if self.has_certificate else 80))
        super().__init__(**options)

    def effect_of(self, record: dict[str, Any]) -> ReceivedCall:
        """Return a call."""
        return ReceivedCall(**record)

    def id_of(self, effect: ReceivedCall) -> object:
        """Return the field that holds the ID."""
        return self._id(effect) if callable(self._id) else effect.fields.get(self._id)

    def describe_missed(self, missed: Sequence[ReceivedCall], *, total: int) -> str:
        """Name the fields that the calls have."""
        call = missed[0]
        names = [name for name, each in call.fields.items() if not isinstance(each, dict | list)]
        fields = f"the fields {', '.join(names)[:_SHOWN_MAX]}" if names else "no fields"
        sought = "its `id` function" if callable(self._id) else f"id={self._id!r}"
        return (
            f"received {count_of(total, 'call')}, of which {len(missed):,} had no ID for {sought}; "
            f"the first, {call.method} {call.path}, has {fields}"
        )

    def _adapter(self) -> Configurable:
        options = {
            "key": self._key,
            "responses": self._responses,
            "certificate": self.has_certificate and str(SERVER),
        }
        return Program("provider_server.py", options, ["trustme"] if self.has_certificate else [])


def _route(pattern: str, response: object) -> tuple[str, int, object]:
    status, value = response if isinstance(response, tuple) else (200, response)
    if not re.fullmatch(r"([A-Z]+|\*) [/*]\S*", pattern) or status not in range(200, 600):
        raise InputError(f'responses has {pattern!r}; expected "POST /path": (STATUS, VALUE)')
    json.dumps(value)
    return pattern, status, value

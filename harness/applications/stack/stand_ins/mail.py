"""`gong.Mail`: an SMTP server that records the messages of an application."""

import re
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, ClassVar

from gong.harness.adapters.settings import Configurable
from gong.harness.applications.stack.stand_ins.certificates import SERVER
from gong.harness.applications.stack.stand_ins.recording import Program, StandIn
from gong.harness.errors import as_input_error
from gong.harness.formatting.plurals import count_of


@dataclass(frozen=True, slots=True)
class Message:
    """A decoded e-mail. The names of its headers are in lower case."""

    sender: str
    recipients: Sequence[str]
    subject: str
    text: str
    headers: Mapping[str, str]


class Mail(StandIn):
    """An SMTP server that accepts every login and every message. Raises InputError.

    Args:
        id: a regular expression whose first group finds a request's ID in the subject, the text or
            the recipients, or a function of the message. Messages without an ID do not count.
        idempotency_header: messages with the same value in this header count once.
        starttls: whether the server offers STARTTLS, which needs virtual time.
        options: `port` and `hosts`, as for every dependency.
    """

    variable, url = "SMTP_URL", "smtp://{}"
    usual_ports: ClassVar[tuple[int, ...]] = (25, 587, 1025, 2500, 2525)

    def __init__(
        self,
        *,
        id: str | Callable[[Message], object] = r"\d+",  # noqa: A002 - as for `exactly_once`
        idempotency_header: str = "",
        starttls: bool = False,
        **options: Any,  # noqa: ANN401
    ) -> None:
        with as_input_error(re.error, TypeError, where=f"Mail: id={id!r}"):
            self._id = id if callable(id) else re.compile(id)
        self._key, self.has_certificate = str(idempotency_header).lower(), starttls
        super().__init__(**options)

    def effect_of(self, record: dict[str, Any]) -> Message:
        """Return a message."""
        return Message(**record)

    def id_of(self, effect: Message) -> object:
        """Search the message for the ID."""
        if callable(self._id):
            return self._id(effect)
        found = self._id.search("\n".join((effect.subject, effect.text, *effect.recipients)))
        return found and found[min(1, self._id.groups)]

    def describe_missed(self, missed: Sequence[Message], *, total: int) -> str:
        """Quote a subject."""
        sought = "its `id` function" if callable(self._id) else f"id={self._id.pattern!r}"
        return (
            f"received {count_of(total, 'message')}, of which {len(missed):,} had no ID for "
            f"{sought}; the subject of the first is {missed[0].subject!r}"
        )

    def _adapter(self) -> Configurable:
        options = {"key": self._key, "certificate": self.has_certificate and str(SERVER)}
        packages = ["aiosmtpd", "trustme"] if self.has_certificate else ["aiosmtpd"]
        return Program("mail_server.py", options, packages)

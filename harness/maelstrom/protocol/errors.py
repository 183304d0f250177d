"""Maelstrom's error codes, and what each implies about the outcome of an operation."""

from typing import Any, Final

TEMPORARILY_UNAVAILABLE: Final = 11
NOT_SUPPORTED: Final = 10
MALFORMED_REQUEST: Final = 12
KEY_DOES_NOT_EXIST: Final = 20
PRECONDITION: Final = 22

DEFINITE: Final = {
    1: "node not found",
    NOT_SUPPORTED: "not supported",
    TEMPORARILY_UNAVAILABLE: "temporarily unavailable",
    MALFORMED_REQUEST: "malformed request",
    14: "abort",
    KEY_DOES_NOT_EXIST: "key does not exist",
    21: "key already exists",
    PRECONDITION: "precondition failed",
    30: "transaction conflict",
}
"""The codes that mean that the operation did not take effect and never will."""
INDEFINITE: Final = {0: "timeout", 13: "crash"}
"""The codes after which the outcome is unknown. The same holds for every code in neither table,
including custom codes from 1000."""


class ErrorReply(Exception):
    """A node answered with an error."""

    def __init__(self, node: str, body: dict[str, Any]) -> None:
        code = body.get("code")
        self.code = code if isinstance(code, int) else -1
        name = DEFINITE.get(self.code) or INDEFINITE.get(self.code)
        text = body.get("text")
        said = f"error {self.code}{f' ({name})' if name else ''}"
        super().__init__(f"{node}: {said}{f': {text}' if text else ''}")

    @property
    def is_definite(self) -> bool:
        """Whether the operation certainly did not take effect."""
        return self.code in DEFINITE

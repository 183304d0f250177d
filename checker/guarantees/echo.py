"""An echo server, which must return the value that it was sent."""

from typing import ClassVar, Final

from gong.checker.guarantee import GuaranteeModel
from gong.checker.models.built_in import BUILT_IN, has_record
lazy from gong.checker.guarantees.rows import Row, rows_of
lazy from gong.checker.guarantees.tally import Tally
lazy from gong.checker.limits import watched
lazy from gong.checker.values import show, token
lazy from gong.checker.verdict import Invalid, Undecided, Valid
lazy from gong.history import History

WRONG_ECHO: Final = "wrong echo"


@has_record(BUILT_IN["echo"])
class Echo(GuaranteeModel):
    """`echo` returns its argument. Operations that do not succeed are only counted."""

    name = "echo"
    operations: ClassVar[tuple[str, ...]] = ("echo",)
    guarantees: ClassVar[tuple[str, ...]] = ("faithful",)

    def decide(self, history: History, guarantee: str, engine: str) -> Valid | Invalid | Undecided:
        """Compare the result of each successful operation with its argument."""
        operations, tally = rows_of(history, self), Tally()
        done = [operation for operation in operations if operation.is_ok]
        wrong = [each for each in watched(done) if not _is_faithful(each)]
        with tally.keeping_anomalies():
            if wrong and tally.is_first(WRONG_ECHO, wrong[0], len(wrong)):
                first = wrong[0]
                tally.explain(
                    WRONG_ECHO,
                    first.key,
                    "a response differs from its request",
                    [(first, f"echo {show(first.value)} returned {show(first.output)}")],
                    "Each call of echo must return its argument.",
                )
            tally.add("attempted", len(operations))
            tally.add("acknowledged", len(done))
            tally.require_acknowledged("echo")
            tally.add("wrong", len(wrong))
            tally.summarize("Echoes", "attempted", "acknowledged", "wrong")
        return tally.verdict(guarantee, keys=1)


def _is_faithful(echo: Row) -> bool:
    """Whether the result is the argument, or a response that holds it, as Maelstrom records."""
    if type(echo.value) is str and echo.value == echo.output:
        return True
    sent, result = token(echo.value), echo.output
    match result:
        case {"type": "echo_ok", "echo": text} | {":type": "echo_ok", ":echo": text}:
            return sent in (token(text), token(result))
        case _:
            return token(result) == sent


MODEL: Final[Echo] = Echo()

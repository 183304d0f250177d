"""A stack: the item that was added last is removed first."""

from typing import ClassVar, Final

from gong.checker.answers import Answer, Answers
from gong.checker.models.built_in import BUILT_IN, has_record
from gong.checker.models.collection import Collection


@has_record(BUILT_IN["stack"])
class Stack(Collection):
    """`push v`; `pop` → v or null; `peek` → v or null."""

    name = "stack"
    operations: ClassVar[tuple[str, ...]] = ("push", "pop", "peek")
    without_argument = frozenset({"pop", "peek"})
    answers: ClassVar[Answers] = {"push": Answer.DONE}
    insert = "push"
    take = "pop"
    next_at = -1


MODEL: Final[Stack] = Stack()

"""A FIFO queue: items are removed in the order in which they were added."""

from typing import ClassVar, Final

from gong.checker.answers import Answer, Answers
from gong.checker.models.built_in import BUILT_IN, has_record
from gong.checker.models.collection import Collection


@has_record(BUILT_IN["fifo-queue"])
class FifoQueue(Collection):
    """`enqueue v`; `dequeue` → v or null; `peek` → v or null."""

    name = "fifo-queue"
    operations: ClassVar[tuple[str, ...]] = ("enqueue", "dequeue", "peek")
    without_argument = frozenset({"dequeue", "peek"})
    answers: ClassVar[Answers] = {"enqueue": Answer.DONE}
    insert = "enqueue"
    take = "dequeue"
    next_at = 0


MODEL: Final[FifoQueue] = FifoQueue()

"""Give each thread and each task of asyncio or Trio a process of its own.

Sequential and causal consistency, and the owner of a lock, depend on which calls share a process. So no
number passes from one caller to another, not even after the first has ended.
"""

import sys
import threading  # noqa: TID251 - observes the user's threads and starts none
from itertools import count
from weakref import ref


class _InThread(threading.local):
    def __init__(self) -> None:
        self.free: list[int] = []
        self.tasks: dict[int, tuple[ref[object], list[int]]] = {}
        """By the task's `id`. A new task at the same address replaces the entry."""


class Callers:
    """The process numbers of one recording."""

    def __init__(self) -> None:
        self._here = _InThread()
        self.new_number = count().__next__

    def free_numbers(self) -> list[int]:
        """Return the caller's numbers that no call uses.

        It has several only if its own calls have overlapped, for example because one has called another.
        """
        if (task := _current_task()) is None:
            return self._here.free
        tasks = self._here.tasks
        known = tasks.get(id(task))
        if known is None or known[0]() is not task:
            known = tasks[id(task)] = ref(task), []
        return known[1]


def _current_task() -> object | None:
    """This imports neither library, and tolerates that another thread is importing one."""
    try:
        events = sys.modules.get("asyncio.events")
        if events is not None and (loop := events._get_running_loop()) is not None:  # noqa: SLF001 - its `__all__` has it
            task: object | None = sys.modules["asyncio.tasks"].current_task(loop)
            if task is not None:  # Trio's guest mode runs in callbacks
                return task
        trio = sys.modules.get("trio.lowlevel")
        return trio.current_task() if trio is not None and trio.in_trio_task() else None
    except AttributeError:
        return None

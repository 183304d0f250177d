"""Work out which processes are one client, so that the timeline can give that client a single row.

A client continues as a new process after each unknown outcome. Only the drawing rests on this.
"""

from collections import deque
from collections.abc import Mapping, Sequence
from typing import Final, NamedTuple

from gong.harness.timeline.successes import column_of, operations_at
from gong.history import History, Outcome

Process = int | str

_ROWS_MAX: Final = 200
"""With more rows, a recorder probably uses a new process for each operation, so they share rows."""


class _Life(NamedTuple):
    process: Process
    start: float
    end: float
    is_retired: bool
    """Whether its last operation had an unknown outcome."""


def clients_of(history: History) -> Mapping[Process, Process]:
    """Return a name for the client of each process."""
    processes = column_of(history, "process")
    count = history.header.get("concurrency")
    if isinstance(count, int) and count > 0:
        return {p: p % count if isinstance(p, int) else p for p in dict.fromkeys(processes)}
    lives = _lives(history, processes)
    by_time = _taking_over(lives, needs_retirement=True)
    rows = len({*by_time.values()})
    if rows == len(lives) <= _ROWS_MAX:
        return by_time
    # Times cannot tell which of several retired processes a new one replaces, but Jepsen's numbers
    # can. Its clients may have started late, so that there are more of them than rows.
    if all(isinstance(life.process, int) for life in lives):
        lives.sort()
        # Nothing replaces a process that has not retired. This spares a test with many short tasks
        # a pass over all processes for each count.
        staying = next((int(life.process) for life in lives if not life.is_retired), None)
        for count in range(1, min(2 * rows, len(lives) - 1) + 1):
            if staying is not None and staying + count in by_time:
                continue
            if by_number := _by_number(lives, count):
                return by_number
    return by_time if rows <= _ROWS_MAX else _taking_over(lives, needs_retirement=False)


def _lives(history: History, processes: Sequence[Process]) -> list[_Life]:
    indices = range(len(processes))
    first = dict(zip(reversed(processes), reversed(indices), strict=True))
    last = dict(zip(processes, indices, strict=True))
    wanted = sorted({*first.values(), *last.values()})
    found = dict(zip(wanted, operations_at(history.operations, wanted), strict=True))
    answered = {*history.nil_reads}
    return [
        _Life(
            process,
            start=found[first[process]].call_time,
            end=found[index].return_time or found[index].call_time,
            is_retired=found[index].outcome is Outcome.UNKNOWN and index not in answered,
        )
        for process, index in last.items()
    ]


def _by_number(lives: Sequence[_Life], count: int) -> dict[Process, Process] | None:
    """Return the clients if process `p + count` always replaces `p`. `lives` are sorted by process."""
    latest: dict[int, _Life] = {}
    clients: dict[Process, Process] = {}
    for life in lives:
        client = clients[life.process] = int(life.process) % count
        before = latest.get(client)
        if before is not None and not (before.is_retired and before.end <= life.start):
            return None
        latest[client] = life
    return clients


def _taking_over(lives: Sequence[_Life], *, needs_retirement: bool) -> dict[Process, Process]:
    """Give each process the row that has been free for longest, or else a new one."""
    leaving = (life for life in lives if life.is_retired or not needs_retirement)
    ended = deque(sorted(leaving, key=lambda life: (life.end, life.start)))
    clients: dict[Process, Process] = {}
    for life in sorted(lives, key=lambda life: life.start):
        is_free = ended and ended[0].end <= life.start and ended[0].process in clients
        clients[life.process] = clients[ended.popleft().process] if is_free else life.process
    return clients

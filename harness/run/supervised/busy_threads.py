"""Notice from outside a run in virtual time that one of its threads keeps it from going on.

Virtual time stands still while a thread computes, or at best passes as fast as real time, so no timeout
of the run ends an endless loop soon. This module reads /proc, which cannot change the course of the run.
"""

import os
import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

import trio

from gong.harness.run.job import Allowance
from gong.harness.run.observations import Busy
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.run.supervised.child import read_progress
from gong.harness.virtual.usage import tree_cpu_s

_LOOK_EVERY_S: Final = 0.5
_LOAD_MIN: Final = 0.25
"""A thread that uses less CPU time in each virtual second is only polling during a long wait."""
_NOTICED_S: Final = 1.0
_STOPS_MIN, _STOPS_PER_S = 300_000, 100_000
"""A run crawls if its busy threads have stopped so often, in all and in each virtual second. The supervisor
steps through `while True: pass` in Python with a million stops in each, which take 25 CPU seconds."""
_BUSY_STOPS: Final = 100_000
"""Only a thread with more stops counts, because the starts of many programs add up too."""
_CRAWL_EVERY: Final = 8
"""So many looks pass between two counts of those stops, which have to visit all threads."""
_STOPS: Final = re.compile(r"^voluntary_ctxt_switches:\s+(\d+)", re.MULTILINE)
_RUNNER: Final = "the process of the test's clients"
_SUPERVISOR: Final = "gong-supervisor"
_NODE: Final = re.compile(rb"(?:^|\0)GONG_NODE=([^\0]*)")


class _Thread(NamedTuple):
    process: str
    cpu_s: float


class BusyWatch:
    """Follows the CPU time that each thread has used since the run last made progress."""

    def __init__(self, run: Path, limit_s: float, allowance: Allowance) -> None:
        self._run, self._limit_s, self._allowance = run, limit_s, allowance
        self._read_bytes = self._succeeded_at = 0
        self.longest: Busy | None = None
        """The longest time for which a thread has kept the run from going on."""
        self.is_spent = False
        """Whether the whole run has used up the CPU time that its search allows."""

    async def wait_spent(self, supervisor: int) -> None:
        """Return when that has happened. All processes share one core, so few looks suffice."""
        if (limit_s := self._allowance.run_s) is None:
            await trio.sleep_forever()
        while (rest_s := limit_s - tree_cpu_s(supervisor)) > 0:  # noqa: ASYNC110
            await trio.sleep(max(rest_s, _LOOK_EVERY_S))
        self.is_spent = True

    async def wait_hung(self, supervisor: int) -> None:
        """Return when a thread has reached the limit."""
        state: object = None
        before: dict[int, _Thread] | None = None
        since_s, looks = 0.0, 0
        while not (self.longest and self.longest.is_hung):
            await trio.sleep(_LOOK_EVERY_S)
            shown = read_progress(self._run)
            phase = shown.figures["phase"] if shown else "starting"
            now_s, busy_s = shown.elapsed_s if shown else since_s, 0.0
            if state != (state := (phase, self._last_success())):
                before = None  # a run that makes progress is not worth the look at its threads
            elif before is None:
                before, since_s = dict(_threads_below(supervisor)), now_s
            else:
                process, busy_s = _busiest(before, dict(_threads_below(supervisor)))
                if busy_s < _LOAD_MIN * (now_s - since_s):
                    before, busy_s = None, 0.0
                elif busy_s > (self.longest.cpu_s if self.longest else 0):
                    self.longest = Busy(process, busy_s, is_hung=busy_s >= self._limit_s)
            self._allowance.set_mark(is_suspect=busy_s >= _NOTICED_S)
            looks += 1
            if self._allowance.may_use_real_time and looks % _CRAWL_EVERY == 0:
                self.longest = _spinning(supervisor, now_s) or self.longest

    def _last_success(self) -> int:
        """Return the size of the history when it last gained a success. It is newer than the progress."""
        with suppress(FileNotFoundError), RunDirectory(self._run).history.open("rb") as history:
            history.seek(self._read_bytes)
            has_success = b'"type":"ok"' in history.read()
            self._read_bytes = history.tell()
            if has_success:
                self._succeeded_at = self._read_bytes
        return self._succeeded_at


def _spinning(supervisor: int, elapsed_s: float) -> Busy | None:
    """Return one of the nodes' threads that make the run crawl. A long computation does not stop."""
    total = 0
    for number, thread in _threads_below(supervisor):
        if thread.process not in {_SUPERVISOR, _RUNNER} and (stops := _stops(number)) > _BUSY_STOPS:
            total += stops
            if total > max(_STOPS_MIN, _STOPS_PER_S * elapsed_s):
                return Busy(thread.process, thread.cpu_s, is_hung=True, needs_real_time=True)
    return None


def _stops(thread: int) -> int:
    """Return how often a thread has stopped, or 0 if it has ended."""
    with suppress(FileNotFoundError, ProcessLookupError):
        if found := _STOPS.search(Path(f"/proc/{thread}/status").read_text(errors="replace")):
            return int(found[1])
    return 0


def _busiest(before: dict[int, _Thread], now: dict[int, _Thread]) -> _Thread:
    """The supervisor steps through a loop that it examines, so its time counts for the next busiest."""
    used = [
        _Thread(each.process, each.cpu_s - (before[number].cpu_s if number in before else 0))
        for number, each in now.items()
    ]
    used.sort(key=lambda each: each.cpu_s, reverse=True)
    process = next((each.process for each in used if each.process != _SUPERVISOR), _RUNNER)
    return _Thread(process, used[0].cpu_s if used else 0.0)


def _threads_below(parent: int, node: str = "") -> Iterator[tuple[int, _Thread]]:
    """Yield the threads of all descendants. A process belongs to the node of its ancestors."""
    for child in (int(each) for text in _of_threads(parent, "children") for each in text.split()):
        own = node
        with suppress(OSError):  # it has ended, or belongs to another user
            if not own and (found := _NODE.search(Path(f"/proc/{child}/environ").read_bytes())):
                own = found[1].decode(errors="replace")
        for stat in _of_threads(child, "stat"):
            # The name, in parentheses, may contain any character.
            number, _, rest = stat.partition(" (")
            name, _, fields = rest.rpartition(")")
            cpu_s = sum(map(int, fields.split()[11:13])) / os.sysconf("SC_CLK_TCK")
            other = _SUPERVISOR if name == _SUPERVISOR else _RUNNER
            yield int(number), _Thread(f"{own} ({name})" if own else other, cpu_s)
        yield from _threads_below(child, own)


def _of_threads(process: int, file: str) -> Iterator[str]:
    """Yield the contents of this file for each thread of a process, unless it ends meanwhile."""
    with suppress(FileNotFoundError, ProcessLookupError):
        for task in Path(f"/proc/{process}/task").iterdir():
            with suppress(FileNotFoundError, ProcessLookupError):
                yield (task / file).read_text(errors="replace")

"""How a shrunk run or a branch departs from the run in virtual time that it was made from.

Such a run has the options and the inputs of the original, and also `virtual-time/changes.json`.
Nothing in that file affects the run before the moment to which it refers. The two runs are therefore
identical up to the first change, however sensitive the failure is to the schedule.
"""

import time
from collections import Counter
from collections.abc import Callable, Iterable, Iterator, Sequence
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from math import inf
from pathlib import Path
from random import Random
from typing import Annotated, Final, Literal

import msgspec
import trio
from msgspec import Meta, Struct

from gong.harness.faults.plan import Plan, Seconds
from gong.harness.files.stored_json import read_json
from gong.harness.files.upgrade import EXPECTED
from gong.harness.planning.options import RunOptions
from gong.harness.run.observations import Progress
from gong.harness.run.stored.directory import RunDirectory
from gong.harness.streams import reseed_streams, stream
from gong.harness.timeline.access import Accesses
from gong.harness.workloads import Played, Request, Worker
from gong.harness.workloads.steering import ServedBefore
from gong.history import MISMATCH, Fail, Ok, Operation, Outcome, Response
from gong.history.analysis import NS_PER_S

CHANGES: Final = Path("virtual-time/changes.json")
REQUESTS: Final = Path("virtual-time/requests.json")
"""The requests that the load has sent, as a list of `Sent`."""
_ROUNDING_S: Final = 1e-5
"""A request that takes as long as in the original must not wait, because that would be a change."""
REMOVED: Final = "removed by gong shrink"

type _Outcome = Literal["read", "wrote", "failed", "unknown"]


class Branch(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """A moment from which a run continues with another seed."""

    at: Annotated[int, Meta(ge=0, lt=2**62)]
    """The moment, in nanoseconds on the clock of the history."""
    seed: Annotated[int, Meta(ge=0, lt=2**62)]
    is_only_schedule: bool = False
    """Whether only the supervisor gets the seed, and the requests and the faults stay the same."""


class Sent(Struct, frozen=True, array_like=True):
    """One request of the load."""

    client: int
    number: int
    """How many requests the load had given to this client before."""
    end_s: Seconds
    """When the client was free again, counted from the start of the load."""
    outcome: _Outcome
    response_time: int | None = None
    """The time of its response in the history, by which its operation can be found."""

    @property
    def name(self) -> tuple[int, int]:
        """What identifies the request in all runs that were made from one original."""
        return self.client, self.number


class Changes(Struct, frozen=True, kw_only=True, omit_defaults=True, forbid_unknown_fields=True):
    """The contents of `changes.json`."""

    branches: tuple[Branch, ...] = ()
    faults: Plan | None = None
    """The faults to inject instead. The nodes keep the disks and clocks of the original plan."""
    load_s: Seconds | None = None
    """The time from the first response at which the load and the faults end early."""
    overtime_s: Seconds = 0.0
    """How much longer the load may go on if the faults are not over at its end."""
    kept: tuple[Sent, ...] | None = None
    """The requests of the original that are sent. By default, every request of the load is."""
    removed: tuple[Sent, ...] = ()
    """The requests of the original that are not sent."""
    shrunk_from: str | None = None
    """The size of the original in words, if this run is the result of shrinking it."""

    @property
    def has_less_load(self) -> bool:
        """Whether some requests of the original are missing."""
        return self.load_s is not None or self.kept is not None or bool(self.removed)


def read_changes(run: Path) -> Changes:
    """Return the changes of a run directory. Most runs have none. Raises InputError."""
    path = run / CHANGES
    return read_json(path, Changes, expected=EXPECTED) if path.exists() else Changes()


def is_shrunk(run: Path) -> bool:
    """Return whether a run is the result of shrinking in virtual time, or a replay of that."""
    return read_changes(run).shrunk_from is not None


def as_shrunk(options: RunOptions, run: RunDirectory) -> RunOptions:
    """Return the options by which to judge a run. It does not owe the faults that shrinking has removed."""
    changes = read_changes(run.path)
    if changes.shrunk_from is None:
        return options
    plan = run.read_plan() if changes.faults is None else changes.faults
    kinds = dict.fromkeys(f.kind for f in plan or () if f.start_s < (changes.load_s or inf))
    kept = (name for name in options.faults if name in kinds or name not in options.named_faults)
    return replace(options, faults=tuple(kept) if kinds else ())


def read_requests(run: Path) -> list[Sent]:
    """Return the requests that a run in virtual time has sent. Raises InputError."""
    path = run / REQUESTS
    return read_json(path, list[Sent], expected=EXPECTED) if path.exists() else []


def first_response(operations: Iterable[Operation], changes: Changes) -> int:
    """Return the time from which the faults and the end of the load count.

    A request that shrinking has removed counts as it did in the original, so all runs that were made
    from one have the same origin.
    """
    ends = [e.return_time for e in operations if e.outcome is Outcome.OK or e.is_mismatch]
    ends += [each.response_time for each in changes.removed if each.outcome in {"read", "wrote"}]
    return int(min(filter(None, ends), default=0))


async def follow_branches(changes: Changes, redraw_faults: Callable[[Random], None]) -> None:
    """At the moment of each branch, give every random stream of this process a new seed.

    A run without branches waits here too, because one more task would change the order of the others.
    """
    offset_s = trio.current_time() - time.monotonic()
    for branch in changes.branches:
        if not branch.is_only_schedule:
            await trio.sleep_until(branch.at / NS_PER_S + offset_s)
            reseed_streams(branch.seed)
            redraw_faults(stream(branch.seed, "faults"))
    await trio.sleep_until(inf)


@contextmanager
def filtering_requests(
    run: Path,
    workers: Sequence[Worker],
    *,
    played: Played,
    progress: Progress,
    stop: trio.Event,
    accesses: Accesses,
) -> Iterator[Sequence[Worker]]:
    """Yield workers that send only the requests that the run keeps, and store which they sent.

    The load still generates a removed request, and is told that it failed, so a workload never
    releases a lock that it has not acquired. It counts as it did in the original for the faults that
    wait for progress. Every request, kept or removed, occupies its client at least as long as it did
    there. The later requests and faults thus keep their clients and their times.
    """
    changes = read_changes(run)
    began = trio.current_time()
    kept = {each.name: each for each in changes.kept or ()}
    removed = {each.name: each for each in changes.removed}
    requests_of_client = Counter[int]()
    sent: list[Sent] = []
    used_keys: set[object] = set()

    async def wait_until(end_s: float) -> None:
        with trio.move_on_at(began + end_s):
            await stop.wait()

    async def send(client: int, number: int, request: Request) -> Response:
        used_keys.update(request.keys)
        response = await workers[client](request)
        end_s = round(trio.current_time() - began, 6)
        original = kept.get((client, number))
        if original is not None and end_s + _ROUNDING_S < original.end_s:
            end_s = original.end_s
            await wait_until(end_s)
        outcome = _outcome(request, response, accesses)
        sent.append(Sent(client, number, end_s, outcome, response.time))
        return response

    async def skip(client: int, number: int, request: Request) -> Response:
        original = removed.get((client, number))
        await wait_until(inf if original is None else original.end_s)
        if original is None or original.outcome not in {"read", "wrote"}:
            return Fail(process=client, f=request.f, error=REMOVED)
        progress.count(is_ok=True, is_unknown=False, is_read=original.outcome == "read")
        return ServedBefore(process=client, f=request.f, error=REMOVED)

    async def perform(client: int, request: Request) -> Response:
        number = requests_of_client[client]
        requests_of_client[client] += 1
        if changes.kept is None or (client, number) in kept:
            return await send(client, number, request)
        return await skip(client, number, request)

    try:
        yield [partial(perform, client) for client in range(len(workers))]
    finally:
        (run / REQUESTS).write_bytes(msgspec.json.encode(sent))
        played.keys = {key: None for key in played.keys if key in used_keys}  # for the final reads


def _outcome(request: Request, response: Response, accesses: Accesses) -> _Outcome:
    if isinstance(response, Ok):
        return "read" if accesses.has_only_read(request.f, request.value, response) else "wrote"
    if isinstance(response, Fail):
        return "read" if response.error == MISMATCH else "failed"
    return "unknown"

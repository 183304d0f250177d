"""What a program keeps at module level: each life of a host has its own, and the test sees what all did."""

import pickle  # noqa: TID251 - what programs may do
import random
import re
import sys
import threading  # noqa: TID251 - what programs may have
from array import array
from collections import Counter, OrderedDict, defaultdict, deque
from collections.abc import Callable, Iterator
from contextvars import ContextVar
from dataclasses import dataclass
from functools import cache, lru_cache, partial
from io import StringIO
from itertools import count
from pathlib import Path
from queue import Queue
from types import SimpleNamespace

import msgspec
import pytest
import trio

from gong.harness.simulation.programs import (
    Life,
    NotSimulatedError,
    SharedStateWarning,
    Simulation,
    simulate,
)

quietly = pytest.mark.filterwarnings("ignore::gong.harness.simulation.programs.SharedStateWarning")

# Ways to remember something at module level. Each function says how often this process has called it.

NUMBER = 0
DICT = {"calls": 0}
NESTED: dict[str, list[int]] = {"calls": []}
LIST: list[int] = []
SET: set[int] = set()
DEQUE: deque[int] = deque(maxlen=100)
BYTES = bytearray()
ORDERED: OrderedDict[int, int] = OrderedDict()
DEFAULTS: defaultdict[str, int] = defaultdict(int)
COUNTER: Counter[str] = Counter()
CONTEXT: ContextVar[list[int]] = ContextVar("CONTEXT", default=[])  # noqa: B039 - the trap that is tested
IDS = count(1)


class Server:
    calls = 0
    log: list[int] = []  # noqa: RUF012 - the trap that is tested

    def __init__(self) -> None:
        self.own = 0

    @classmethod
    def call(cls) -> int:
        cls.calls += 1
        return cls.calls


@dataclass(slots=True)
class Slotted:
    calls: int = 0


class Struct(msgspec.Struct):
    calls: int = 0


SERVER, SLOTTED, STRUCT, STATE = Server(), Slotted(), Struct(), SimpleNamespace(calls=0)
QUEUE: Queue[int] = Queue()
HIDDEN = (partial(len), (Server(),))


def number() -> int:
    global NUMBER  # noqa: PLW0603 - the trap that is tested
    NUMBER += 1
    return NUMBER


def in_dict() -> int:
    DICT["calls"] += 1
    return DICT["calls"]


def appended(container: list[int] | deque[int] | bytearray) -> int:
    container.append(1)
    return len(container)


def in_set() -> int:
    SET.add(len(SET))
    return len(SET)


def in_ordered() -> int:
    ORDERED[len(ORDERED)] = 1
    ORDERED.move_to_end(0)
    return len(ORDERED)


def counted(counts: dict[str, int]) -> int:
    counts["calls"] += 1
    return counts["calls"]


def queued() -> int:
    QUEUE.put(1)
    return QUEUE.qsize()


def attribute(thing: object, name: str = "calls") -> int:
    setattr(thing, name, getattr(thing, name) + 1)
    return getattr(thing, name)  # type: ignore[no-any-return]


def default(calls: list[int] = []) -> int:  # noqa: B006 - the trap that is tested
    return appended(calls)


def of_function() -> int:
    of_function.calls = getattr(of_function, "calls", 0) + 1  # type: ignore[attr-defined]
    return of_function.calls  # type: ignore[attr-defined, no-any-return]


def counting() -> Callable[[], int]:
    calls = 0

    def call() -> int:
        nonlocal calls
        calls += 1
        return calls

    return call


closure = counting()


@cache
def only_log() -> list[int]:
    return []


@lru_cache(maxsize=3)
def log_of(name: str) -> list[int]:
    return [ord(letter) for letter in name]


WAYS: dict[str, Callable[[], int]] = {
    "global": number,
    "dict": in_dict,
    "nested": lambda: appended(NESTED["calls"]),
    "list": lambda: appended(LIST),
    "set": in_set,
    "deque": lambda: appended(DEQUE),
    "bytearray": lambda: appended(BYTES),
    "ordered dict": in_ordered,
    "defaultdict": lambda: counted(DEFAULTS),
    "counter": lambda: counted(COUNTER),
    "class attribute": Server.call,
    "list of a class": lambda: appended(Server.log),
    "instance": lambda: attribute(SERVER, "own"),
    "instance in a tuple": lambda: attribute(HIDDEN[1][0], "own"),
    "namespace": lambda: attribute(STATE),
    "queue": queued,
    "slots": lambda: attribute(SLOTTED),
    "struct": lambda: attribute(STRUCT),
    "default of an argument": default,
    "attribute of a function": of_function,
    "closure": closure,
    "context variable": lambda: appended(CONTEXT.get()),
    "itertools.count": lambda: next(IDS),
    "functools.cache": lambda: appended(only_log()),
    "functools.lru_cache": lambda: appended(log_of("")),
}


@pytest.mark.medium
@quietly
@pytest.mark.parametrize("way", WAYS)
def test_each_incarnation_remembers_only_its_own_calls(way: str) -> None:
    async def program(life: Life) -> None:
        for _ in range(3):
            calls.append((life.name, life.number, WAYS[way]()))
            await trio.sleep(1)
        await trio.sleep_forever()

    async def main(world: Simulation) -> None:
        one, two = world.host("one"), world.host("two")
        one.start(program)
        two.start(program)
        await trio.sleep(10)
        one.crash()
        one.restart()
        await trio.sleep(10)

    for _ in range(2):
        calls: list[tuple[str, int, int]] = []
        simulate(main, seed=1)
        for life in (("one", 1), ("two", 1), ("one", 2)):
            assert [n for *who, n in calls if (*who,) == life] == [1, 2, 3], life


SEEN: list[str] = []
ANSWERS: dict[str, int] = {}
MODE = "usual"


async def crash_and_restart(world: Simulation, *names: str) -> None:
    await trio.sleep(1)
    for name in names:
        world.host(name).crash()
        world.host(name).restart()
    await trio.sleep(1)


def test_the_test_sees_data_collected_by_all_incarnations() -> None:
    """Nobody is warned of it either: hosts fill these, and do not read them."""

    async def program(life: Life) -> None:
        SEEN.append(f"{life.name} {life.number}")
        ANSWERS[life.name] = life.number
        await trio.sleep_forever()

    async def main(world: Simulation) -> list[str]:
        SEEN.clear()
        SEEN.append("main")
        for name in ("one", "two"):
            world.host(name).start(program)
        await crash_and_restart(world, "two")
        return list(SEEN)

    for _ in range(2):
        during = simulate(main, seed=1).result
        assert sorted(during) == ["main", "one 1", "two 1", "two 2"]
        assert during == SEEN
        assert ANSWERS == {"one": 1, "two": 2}


def test_hosts_see_what_main_changes_before_and_while_they_run() -> None:
    async def program(_: Life) -> None:
        while True:
            modes.append(MODE)
            await trio.sleep(1)

    async def main(world: Simulation) -> None:
        global MODE  # noqa: PLW0603 - as tests do that change how a program works
        MODE = "first"
        world.host("one").start(program)
        await trio.sleep(0.5)
        MODE = "second"
        await trio.sleep(1)
        MODE = "usual"

    modes: list[str] = []
    simulate(main, seed=1)
    assert modes == ["first", "second"]


def test_a_host_that_reads_what_another_one_has_collected_is_warned_of_by_name() -> None:
    """It would find nothing to compare, and pass."""

    async def client(_: Life) -> None:
        ANSWERS["key"] = 5

    async def judge(_: Life) -> None:
        await trio.sleep(1)
        for name, value in ANSWERS.items():
            compared.append((name, value))

    async def main(world: Simulation) -> None:
        ANSWERS.clear()
        world.host("client").start(client)
        world.host("judge").start(judge)
        await trio.sleep(2)

    compared: list[tuple[str, int]] = []
    with pytest.raises(SharedStateWarning, match=r"test_programs_memory\.ANSWERS at module level"):
        simulate(main, seed=1)
    assert not compared
    simulate(main, seed=1, shared=[ANSWERS])
    assert compared == [("key", 5)]


LOCK, LOG, NUMBERS, DONE = trio.Lock(), StringIO(), array("q"), trio.Event()
LOCAL = threading.local()


def test_state_that_cannot_be_isolated_between_hosts_is_named() -> None:
    """Servers that wait for each other's lock, or read each other's log, do so nowhere else."""

    async def program(_: Life) -> None:
        async with LOCK:
            LOG.write("x")
            NUMBERS.append(len(NUMBERS))
            found.append(getattr(LOCAL, "calls", 0))
            LOCAL.calls = 1

    async def main(world: Simulation) -> None:
        for name in ("one", "two"):
            world.host(name).start(program)
        await trio.sleep(1)
        DONE.set()

    found: list[int] = []
    (text,) = [note for note in simulate(main, seed=1).notes if "shared by all hosts" in note]
    assert all(f"test_programs_memory.{name}" in text for name in ("LOCK", "LOG", "NUMBERS"))
    assert "DONE" not in text, "only the world outside has it"
    assert found == [0, 0]
    assert not simulate(main, seed=1, shared=[LOCK, LOG, NUMBERS, LOCAL]).notes


def test_a_failure_reports_the_state_that_hosts_did_not_share() -> None:
    async def program(_: Life) -> None:
        number()
        await trio.sleep_forever()

    async def main(world: Simulation) -> None:
        world.host("one").start(program)
        await crash_and_restart(world, "one")
        raise LookupError("something else")

    with pytest.raises(LookupError) as caught:
        simulate(main, seed=1)
    assert any("test_programs_memory.NUMBER at module level" in n for n in caught.value.__notes__)


GENERATOR = random.Random()


def test_equal_seeds_are_equal_whatever_counters_and_generators_main_uses() -> None:
    async def main(_: Simulation) -> tuple[int, float]:
        return next(IDS), GENERATOR.random()

    first, second, other = (simulate(main, seed=seed).result for seed in (1, 1, 2))
    assert first == second
    assert first != other
    assert next(IDS) == 1, "and they are as they were"


TOTAL = 0


async def count_in_main(world: Simulation) -> None:
    global TOTAL  # noqa: PLW0603 - the trap that is tested
    TOTAL += 1
    world.note("count", str(TOTAL))
    if TOTAL > 3:
        raise LookupError("too many")


def test_state_kept_between_runs_is_named_when_a_seed_diverges() -> None:
    global TOTAL  # noqa: PLW0603 - as it was
    TOTAL = 0
    simulate(count_in_main, seed=1)
    simulate(count_in_main, seed=2)
    (note,) = simulate(count_in_main, seed=1).notes
    assert re.search(r"behaved differently.*test_programs_memory\.TOTAL", note)
    with pytest.raises(LookupError) as caught:
        simulate(count_in_main, seed=3)
    assert any("test_programs_memory.TOTAL" in note for note in caught.value.__notes__)
    TOTAL = 0
    simulate(count_in_main, seed=1)


class Lost(Exception):
    pass


NOTHING = object()


@pytest.mark.slow
def test_classes_errors_and_sentinels_are_the_same_on_all_hosts() -> None:
    async def program(_: Life) -> None:
        number()
        sent.append(pickle.dumps(Slotted(3)))
        sent.append(NOTHING)
        raise Lost

    async def main(world: Simulation) -> None:
        number()
        world.host("one").start(program)
        await trio.sleep(1)

    sent: list[object] = []
    with pytest.raises(Lost):
        simulate(main, seed=1)
    received, nothing = sent
    assert isinstance(received, bytes)
    assert pickle.loads(received) == Slotted(3)
    assert nothing is NOTHING


@pytest.fixture
def module(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[str]:
    """A module that nobody has imported yet."""
    name = "imported_by_a_host"
    (tmp_path / f"{name}.py").write_text("from time import monotonic\nCALLS = []\n")
    monkeypatch.syspath_prepend(tmp_path)
    yield name
    sys.modules.pop(name, None)


@pytest.mark.medium
@quietly
def test_a_module_that_a_host_imports_is_new_for_the_next_one(module: str) -> None:
    async def program(_: Life) -> None:
        remembered.append(appended(__import__(module).CALLS))
        times.append(__import__(module).monotonic())

    async def main(world: Simulation) -> None:
        world.host("one").start(program)
        await trio.sleep(1)
        world.host("two").start(program)
        await trio.sleep(1)

    remembered: list[int] = []
    times: list[float] = []
    simulate(main, seed=1)
    simulate(main, seed=1)
    assert remembered == [1, 1, 1, 1]
    assert times == [0, 1, 0, 1], "what it imported by name is not of the former run"
    assert len(__import__(module).CALLS) == 4


CLIENTS: dict[str, int] = {}


@pytest.mark.medium
@quietly
@pytest.mark.parametrize("is_safe", [False, True])
def test_a_loop_that_would_lose_its_place_is_refused_by_name(is_safe: bool) -> None:
    """A client leaves, and all others are told, one after the other."""

    async def program(life: Life) -> None:
        for number in range(4):
            CLIENTS[f"{life.name} {number}"] = number
        del CLIENTS[f"{life.name} 0"]
        for name in list(CLIENTS) if is_safe else CLIENTS:
            told.append(name)
            await trio.sleep(1)

    async def main(world: Simulation) -> None:
        for name in ("one", "two"):
            world.host(name).start(program)
        await trio.sleep(10)

    told: list[str] = []
    if is_safe:
        simulate(main, seed=1)
        assert sorted(told) == [f"{name} {n}" for name in ("one", "two") for n in (1, 2, 3)]
    else:
        with pytest.raises(NotSimulatedError, match=r"test_programs_memory\.CLIENTS"):
            simulate(main, seed=1)


@quietly
def test_a_loop_that_keeps_its_place_goes_on() -> None:
    async def program(life: Life) -> None:
        for number in range(3):
            CLIENTS[f"{life.name} {number}"] = number
        for name in CLIENTS:
            told.append(name)
            await trio.sleep(1)

    async def main(world: Simulation) -> None:
        for name in ("one", "two"):
            world.host(name).start(program)
        await trio.sleep(10)

    told: list[str] = []
    simulate(main, seed=1)
    assert sorted(told) == [f"{name} {n}" for name in ("one", "two") for n in (0, 1, 2)]


class Replica:
    def __init__(self) -> None:
        self.values: dict[str, int] = {}
        self.starts: list[str] = []

    async def run(self, life: Life) -> None:
        def put(key: str) -> None:
            self.values[key] = self.values.get(key, 0) + 1

        self.starts.append(life.name)
        put("key")
        await trio.sleep_forever()


def test_an_object_that_remembers_over_a_crash_is_named() -> None:
    """`main` made it, so nobody can say whether it is the server or the observer."""

    async def main(world: Simulation) -> None:
        world.host("one").start(replica.run)
        await crash_and_restart(world, "one")

    async def each_its_own(world: Simulation) -> None:
        for name in ("one", "two"):
            world.host(name).start(Replica().run)
        await trio.sleep(1)

    replica = Replica()
    with pytest.raises(SharedStateWarning, match=r"^undecided: Replica\.values: .* a method"):
        simulate(main, seed=1)
    assert replica.values == {"key": 2}
    assert len(simulate(main, seed=1, known_failure="shared state").notes) == 1
    simulate(each_its_own, seed=1)

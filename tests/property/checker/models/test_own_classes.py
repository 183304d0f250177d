"""An object that one thread uses never fails against its own class, and a changed result is noticed.

The classes are those of the standard library and of PyPI. The calls are generated from the signatures.
"""

import collections
import configparser
import contextlib
import copy
import dataclasses
import difflib
import email.message
import graphlib
import http.cookies
import inspect
import io
import queue
import random
import threading  # noqa: TID251 - the classes under test use it
import wsgiref.headers
from collections.abc import Iterator
from decimal import Decimal

import bidict
import cachetools
import multidict
import ordered_set
import pytest
import sortedcontainers
from boltons import cacheutils, dictutils, queueutils, setutils
from msgspec.structs import replace

import gong
from gong.checker.formal import check
from gong.methods import public_methods

pytestmark = pytest.mark.slow

CALLS = 40
SEEDS = range(3)

Point = collections.namedtuple("Point", "x y")  # noqa: PYI024 - as users write it


@dataclasses.dataclass(order=True)
class Job:
    name: str


NUMBERS = [0, 1, 2, 10, -1, 1.0, True, 2.5]
PAIRS = [(2, "b"), (1, "a"), Point(1, "c"), (), [(1, "a")], [(2, "b"), (1, "c")]]
TEXTS = ["a", "b", "ab", "a b", "", "timeout", "KeyError"]
BYTES = [b"a", b"b", b"a\nb", b"", 0, 1, 2, 97]
ANYTHING = [
    *NUMBERS, *PAIRS, *TEXTS, None, b"a", [1, 2], {"a": 1}, {1: 2}, {2, 10}, Decimal("1.5"),
    Job("a"),
]  # fmt: skip


def case(kind, pool, *arguments, without=""):
    """`without` names methods that are left out, each for a reason that is given with its class."""
    return pytest.param(kind, pool, arguments, without.split(), id=kind.__name__)


CASES = [
    case(list, ANYTHING),
    case(dict, ANYTHING),
    case(set, ANYTHING, without="pop"),  # Python does not define which element it takes
    case(bytearray, BYTES),
    case(collections.deque, ANYTHING, (), 3),
    case(collections.OrderedDict, ANYTHING),
    case(collections.Counter, TEXTS + NUMBERS + [{"a": 2}, {"timeout": -1}]),
    case(collections.defaultdict, ANYTHING, list),
    case(collections.ChainMap, ANYTHING, without="new_child"),  # it accepts what is no mapping
    case(collections.UserDict, ANYTHING),
    case(collections.UserList, ANYTHING),
    case(collections.UserString, TEXTS + NUMBERS, "a b"),
    case(io.StringIO, TEXTS + NUMBERS, without="close"),  # a closed file cannot be copied
    case(io.BytesIO, BYTES, without="close getbuffer"),
    case(random.Random, [1, 2, 10, [1, 2, 3], "ab"], 7, without="seed"),  # it may read the system's
    case(difflib.SequenceMatcher, TEXTS + NUMBERS),
    case(graphlib.TopologicalSorter, TEXTS + NUMBERS),
    # These two methods can write the current time into an envelope line.
    case(email.message.Message, TEXTS, without="as_string as_bytes"),
    case(http.cookies.SimpleCookie, [*TEXTS, "a=1", "b=2; a=3"]),
    case(wsgiref.headers.Headers, TEXTS),
    # `read` opens files, and the others return a view of what they have removed.
    case(configparser.RawConfigParser, TEXTS, without="read pop popitem"),
    case(sortedcontainers.SortedList, [*NUMBERS, [3, 1]]),
    case(sortedcontainers.SortedDict, [*TEXTS, 0, -1, {"a": 1}]),
    case(sortedcontainers.SortedSet, [*NUMBERS, [3, 1], {2, 10}]),
    case(cachetools.LRUCache, ANYTHING, 3),
    case(cachetools.FIFOCache, ANYTHING, 3),
    case(bidict.bidict, ANYTHING),
    case(multidict.MultiDict, TEXTS + PAIRS),
    case(ordered_set.OrderedSet, ANYTHING),
    case(dictutils.OrderedMultiDict, TEXTS + PAIRS),
    case(setutils.IndexedSet, TEXTS + NUMBERS),
    case(queueutils.HeapPriorityQueue, TEXTS + NUMBERS),
    # These have locks. The methods that are left out would wait for another thread.
    case(queue.Queue, ANYTHING, 3, without="get put join"),
    case(queue.LifoQueue, ANYTHING, 3, without="get put join"),
    case(queue.PriorityQueue, PAIRS, 3, without="get put join"),
    case(threading.Event, ANYTHING, without="wait"),
    case(cacheutils.LRU, TEXTS + NUMBERS, 3),
]


def arguments_for(method, pool, rng):
    """Give each parameter a value by position or by name, or leave it at its default."""

    def draw():
        return copy.deepcopy(rng.choice(pool))

    try:
        parameters = inspect.signature(method).parameters.values()
    except ValueError:  # many built-in methods have no signature
        return [draw() for _ in range(rng.choice([0, 1, 1, 1, 2]))], {}
    by_position, by_name, is_in_order = [], {}, True
    for one in parameters:
        if one.kind is one.VAR_KEYWORD:
            by_name |= {name: draw() for name in ("a", "timeout") if rng.random() < 0.3}
        elif one.default is not one.empty and rng.random() < 0.6:
            is_in_order = False
        elif one.kind in (one.POSITIONAL_ONLY, one.VAR_POSITIONAL):
            by_position += [draw()] if is_in_order else []
        elif is_in_order and one.kind is not one.KEYWORD_ONLY and rng.random() < 0.7:
            by_position.append(draw())
        else:
            by_name[one.name], is_in_order = draw(), False
    return by_position, by_name


def recorded(kind, pool, arguments, without, rng):
    """An iterator is not a result yet, so a call that returns one is tried on a copy, and left out."""
    target = kind(*arguments)
    recording = gong.record(target, kind)
    names = [name for name in public_methods(kind) if name not in without]
    for name in rng.choices(names, k=CALLS):
        by_position, by_name = arguments_for(getattr(target, name), pool, rng)
        with contextlib.suppress(Exception):
            trial = getattr(copy.deepcopy(target), name)
            if isinstance(trial(*copy.deepcopy(by_position), **copy.deepcopy(by_name)), Iterator):
                continue
        with contextlib.suppress(Exception):  # it is recorded, and the model must raise it too
            getattr(recording.object, name)(*by_position, **by_name)
    return recording


def passes_in_silence(history, model):
    try:
        verdict = gong.check(history, model, shrink=False, known_failure="no result")
    except gong.CheckerError:
        return False
    return isinstance(verdict, gong.Linearizable) and not verdict.caveat


def with_other_result(operation):
    if operation.outcome is gong.Outcome.UNKNOWN:
        return replace(operation, pycall=replace(operation.pycall, raised="OtherError"))
    output = operation.output
    if isinstance(output, list):
        return replace(operation, output=[*output, 77])
    if isinstance(output, bool) or output is None:  # true is also how clients acknowledge a call
        return replace(operation, output=not output)
    return replace(operation, output=output + 1 if isinstance(output, int) else None)


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
@pytest.mark.parametrize(("kind", "pool", "arguments", "without"), CASES)
def test_an_object_passes_against_its_own_class_until_a_result_is_changed(
    kind, pool, arguments, without, tmp_path
):
    for seed in SEEDS:
        rng, model = random.Random(seed), gong.model_of(kind, *arguments)
        recording = recorded(kind, pool, arguments, without, rng)
        verdict = check(recording, model)
        assert verdict, f"seed {seed}: {verdict.counterexample.explanation}"
        assert verdict.statistics.crashed == 0, f"seed {seed}: an exception was not checked"

        try:
            recording.save(tmp_path / "history.cbor")
        except (TypeError, ValueError) as why:
            assert "operation " in str(why)  # noqa: PT017 - saving says what it cannot keep
        else:
            assert passes_in_silence(gong.load(tmp_path / "history.cbor"), model), f"seed {seed}"

        operations = recording.operations
        for one in rng.sample(operations, 2):
            changed = [with_other_result(o) if o is one else o for o in operations]
            assert not passes_in_silence(changed, model), f"seed {seed}: {one}"

"""Models in many styles, with workloads, for the tests of what gong derives from the source of `step`.

Each is a pair of functions: `step` without `self`, and one that draws a request. A result is compared through
`returns`, so that the workload can ask the model for it.
"""

import bisect
import enum
import heapq
import itertools
from collections import Counter, defaultdict, namedtuple
from dataclasses import asdict, dataclass, field, replace
from operator import itemgetter
from typing import NamedTuple

from benchmarks.custom_models import crash_histories, plain_histories
from benchmarks.custom_models.plain_histories import Workload
from gong import ILLEGAL, UNKNOWN, Action, Model

TRACEABLE = crash_histories.WORKLOADS | plain_histories.WORKLOADS
UNTRACEABLE = {}
"""Each of these would be misunderstood if a trace did not refuse it. The values also name the reason."""


class Asked(Exception):
    pass


def returns(action, expected, state):
    if action.output is Asked:
        raise Asked(expected)
    return state if action.output is UNKNOWN or action.output == expected else ILLEGAL


def styled(first, /, *, refused=None, **arguments):
    """Register a model. Each keyword is an operation, with the function that draws its argument."""

    def register(function):
        members = {"name": function.__name__, "initial": first, "step": staticmethod(function)}
        model = type("Styled", (Model,), members)()

        def draw(rng, state, number):
            f = rng.choice(list(arguments))
            value = arguments[f] and arguments[f](rng, number)
            try:
                function(state, Action(f, value, Asked))
            except Asked as asked:
                return f, value, asked.args[0]
            return f, value, None

        if refused:
            UNTRACEABLE[function.__name__] = Workload(model, draw), refused
        else:
            TRACEABLE[function.__name__] = Workload(model, draw)
        return function

    return register


def unique(rng, number):
    return f"v{number}"


def few(rng, number):
    return rng.randrange(4)


def key(rng, number):
    return rng.choice("abc")


def key_and(draw):
    return lambda rng, number: [key(rng, number), draw(rng, number)]


@styled((), add=unique, read=None)
def recent(state, action):
    if action.f == "add":
        return ((action.value, *state))[:3]
    return returns(action, list(state), state)


@styled((), add=few, last=None, first=None, page=few, count=few, backwards=None)
def repeating(state, action):
    match action.f:
        case "add":
            return (*state, action.value)
        case "last" | "first":
            return returns(action, state[-1 if action.f == "last" else 0] if state else None, state)
        case "page":
            return returns(action, list(state[action.value : action.value + 2]), state)
        case "count":
            return returns(action, state.count(action.value), state)
    return returns(action, [*reversed(state)][:2] + list(state[::-1][:1]), state)


@styled((), add=few, drop=few, delete=few, pop=None, shift=None, front=few, read=None, has=few)
def edited(state, action):
    items = list(state)
    if action.f == "add":
        items.append(action.value)
    elif action.f == "front":
        items.insert(0, action.value)
    elif action.f == "drop":
        items = [one for one in items if one != action.value]
    elif action.f == "delete" and action.value in items:
        items.remove(action.value)
    elif action.f in ("pop", "shift"):
        found = items.pop(-1 if action.f == "pop" else 0) if items else None
        return returns(action, found, tuple(items))
    elif action.f in ("read", "has"):
        return returns(action, items if action.f == "read" else action.value in items, state)
    return tuple(items)


@styled((), put=few, take=None, top=None, least=None, distinct=None)
def ranked(state, action):
    if action.f == "put":
        return tuple(sorted((*state, action.value)))
    if action.f == "take":
        return returns(action, state[0] if state else None, state[1:])
    if action.f == "distinct":
        return tuple(sorted(set(state)))
    if action.f == "least":
        return returns(action, min(state, default=None), state)
    return returns(action, sorted(state, key=lambda one: -one)[:2], state)


@styled(frozenset(), add=few, remove=few, toggle=few, has=few, size=None, best=None, keep=few)
def small_set(state, action):
    members = set(state)
    if action.f == "add":
        members.add(action.value)
    elif action.f == "remove":
        members.discard(action.value)
    elif action.f == "toggle":
        members ^= {action.value}
    elif action.f == "keep":
        return state.intersection(range(action.value + 1)).difference([0]) | {3}
    elif action.f == "has":
        return returns(action, any(one == action.value for one in state), state)
    else:
        return returns(
            action, len(state) if action.f == "size" else sorted(state, reverse=True)[:2], state
        )
    return frozenset(members)


@styled(None, add=unique, clear=None, read=None)
def nullable(state, action):
    if action.f == "read":
        return returns(action, None if state is None else list(state), state)
    return (*(state or ()), action.value) if action.f == "add" else None


@styled((), send=key_and(unique), poll=key, names=None, close=key, sizes=None)
def topics(state, action):
    logs = dict(state)
    match action.f, action.value:
        case "send", (topic, message):
            logs[topic] = logs.get(topic, ()) + (message,)  # noqa: RUF005 - as people write it
        case "close", topic if topic in logs:
            del logs[topic]
        case "poll", topic:
            return returns(action, list(logs[topic]) if topic in logs else [], state)
        case "names", _:
            return returns(action, sorted(logs), state)
        case "sizes", _:
            return returns(action, {name: len(log) for name, log in logs.items()}, state)
    return tuple(sorted(logs.items()))


@styled(frozenset(), add=key, clear=None, view=None, total=None, init=key_and(few), take=key)
def cart(state, action):
    counts = dict(state)
    if action.f == "add":
        counts.setdefault(action.value, 0)
        counts[action.value] += 1
    elif action.f == "clear":
        counts.clear()
    elif action.f == "init":
        counts = dict([action.value]) | counts
    elif action.f == "take":
        return returns(action, counts.pop(action.value, None), frozenset(counts.items()))
    else:
        return returns(action, counts if action.f == "view" else sum(counts.values()), state)
    return frozenset(counts.items())


@styled(frozenset(), book=key_and(few), cancel=key, who=key, scan=key, free=key_and(few), keys=None)
def seats(state, action):
    if action.f == "book":
        is_free = all(seat != action.value[0] for seat, _ in state)
        return returns(action, is_free, state | {tuple(action.value)} if is_free else state)
    if action.f == "cancel":
        return frozenset(filter(lambda pair: pair[0] != action.value, state))
    if action.f == "free":
        return state - {tuple(action.value)}
    if action.f == "keys":
        return returns(action, sorted(seat for seat, _ in state), state)
    if action.f == "scan":
        return returns(action, [[k, v] for k, v in sorted(state) if k >= action.value], state)
    return returns(action, next((who for seat, who in state if seat == action.value), None), state)


@styled((), say=key_and(unique), by=key, shout=key, texts=None)
def chat(state, action):
    if action.f == "say":
        return (*state, tuple(action.value))
    if action.f == "shout":
        return tuple((who, text + "!" if who == action.value else text) for who, text in state)
    if action.f == "texts":
        return returns(action, list(map(itemgetter(1), state)), state)
    return returns(action, [text for who, text in state if who == action.value], state)


class Task(NamedTuple):
    name: str
    is_done: bool = False


@styled((), add=key, finish=key, open=None)
def tasks(state, action):
    if action.f == "add":
        return (*state, Task(action.value))
    if action.f == "finish":
        return tuple(Task(one.name, True) if one.name == action.value else one for one in state)
    return returns(action, [one.name for one in state if not one.is_done], state)


Setting = namedtuple("Setting", "value version")  # noqa: PYI024 - as people write it


@styled(Setting(None, 0), put=few, cas=few, get=None, swap=None)
def versioned(state, action):
    value, version = state
    match action.f, value:
        case "put", _:
            return Setting(action.value, version + 1)
        case "cas", None:
            return returns(action, False, state)
        case "cas", _:
            is_won = version % 4 == action.value
            return returns(action, is_won, Setting(0, version + 1) if is_won else state)
        case "swap", _:
            return Setting(version, value or 0)
    return returns(action, state._asdict(), state)


class Phase(enum.Enum):
    OPEN = 1
    CLOSED = 2


@dataclass(frozen=True)
class Totals:
    low: int = 0
    high: int = 0


@dataclass(frozen=True)
class Auction:
    phase: Phase = Phase.OPEN
    totals: Totals = Totals()
    bids: frozenset = frozenset()

    @property
    def is_open(self):
        return self.phase is Phase.OPEN


@styled(Auction(), bid=few, flip=None, bids=None, totals=None)
def auction(state, action):
    if action.f == "flip":
        return replace(state, phase=Phase.CLOSED if state.is_open else Phase.OPEN)
    if action.f == "bid" and state.is_open:
        totals = Totals(
            min(state.totals.low, action.value - 2), max(action.value, state.totals.high)
        )
        return replace(state, totals=totals, bids=state.bids | {action.value})
    if action.f == "bid":
        return state
    return returns(
        action, sorted(state.bids) if action.f == "bids" else asdict(state.totals), state
    )


@styled((("a", 2), ("b", 2), ("c", 2)), move=key_and(key), read=None)
def accounts(state, action):
    if action.f == "read":
        return returns(action, dict(state), state)
    balances = dict(state)
    source, target = action.value
    balances[source] -= 1
    balances[target] += 1
    assert sum(balances.values()) == 6
    return tuple(balances.items()) if balances[source] >= 0 else state


@styled("", add=key, put=key, has=key, size=None, get=None)
def string(state, action):
    if action.f in ("add", "put"):
        return state + action.value if action.f == "add" else action.value * 2
    found = {"has": (action.value or "") * 2 in state, "size": len(state), "get": state}
    return returns(action, found[action.f], state)


@styled((), refused="a loop over the state", add=unique, read=None)
def looping(state, action):
    if action.f == "add":
        return (*state, action.value)
    entries = []
    for entry in state:
        entries.append(entry)  # noqa: PERF402 - as people write it
    return returns(action, entries, state)


@styled((), refused="a try statement", put=key_and(few), get=key)
def catching(state, action):
    if action.f == "put":
        return tuple((dict(state) | dict([action.value])).items())
    try:
        value = dict(state)[action.value]
    except KeyError:
        value = None
    return returns(action, value, state)


@styled((), refused="a call of insort", add=few, read=None)
def with_library(state, action):
    items = list(state)
    if action.f == "add":
        bisect.insort(items, action.value)
    return returns(action, None if action.f == "add" else items, tuple(items))


@styled((), refused="a call of Counter", add=few, count=few)
def counting(state, action):
    if action.f == "add":
        return (*state, action.value)
    return returns(action, Counter(state)[action.value], state)


@styled(0, refused="a call of type", put=few, empty=None, get=None)
def typed(state, action):
    if action.f != "get":
        return action.value
    return returns(action, type(state) is int, state)


@styled((), refused="a pattern that tests the form", add=few, last=None)
def matching(state, action):
    match action.f, state:
        case "add", _:
            return (*state, action.value)
        case _, (*_, last):
            return returns(action, last, state)
    return returns(action, None, state)


@styled(frozenset(), refused="a known container that is extended", add=few, read=None)
def aliasing(state, action):
    members = alias = {action.value} - {None}
    alias |= state
    return returns(action, None if action.f == "add" else sorted(members), frozenset(members))


@styled((), refused="may be inside another one", add=key_and(few), read=key)
def nesting(state, action):
    lists, fresh = dict(state), []
    if action.f == "read":
        return returns(action, list(lists.get(action.value, ())), state)
    lists[action.value[0]] = fresh
    fresh.append(action.value[1])
    return tuple((name, tuple(items)) for name, items in lists.items())


@styled((), refused="a second use of an iterator", add=few, read=None)
def reusing(state, action):
    if action.f == "add":
        return (*state, action.value)
    odd = (one for one in state if one % 2)
    return returns(action, [any(odd), list(odd)], state)


@dataclass(frozen=True)
class Loose:
    name: str
    note: int = field(default=0, compare=False)


@styled((), refused="a value of the type Loose", add=key, size=None)
def partly_compared(state, action):
    if action.f == "add":
        return (*state, Loose(action.value))
    return returns(action, len(state), state)


class Entry(NamedTuple):
    amount: int

    @property
    def verdict(self):
        return ILLEGAL if self.amount > 9 else ()


@styled((), refused="`verdict` of a Entry", add=few, reset=None)
def hiding(state, action):
    if action.f == "add":
        return (*state, Entry(action.value))
    return state[-1].verdict if state else state


@styled((), refused="an iterator inside a comprehension", add=few, read=None)
def numbering(state, action):
    if action.f == "add":
        return (*state, action.value)
    numbers = itertools.count()
    return returns(action, [[next(numbers), one] for one in state], state)


@styled((), refused="an iterator inside a comprehension", add=few, read=None)
def pairing(state, action):
    if action.f == "add":
        return (*state, action.value)
    backwards = reversed(state)
    return returns(action, [[one, next(backwards)] for one in state], state)


@styled((), refused="a call of heappop", add=few, read=None)
def draining(state, action):
    if action.f == "add":
        return (*state, action.value)
    ranks = list(range(99))
    return returns(action, [one + heapq.heappop(ranks) for one in state], state)


@styled((), refused="a call of defaultdict", add=few, read=None)
def defaulting(state, action):
    if action.f == "add":
        return (*state, action.value)
    seen = defaultdict(int)
    return returns(action, [len(seen) + seen[0] + one for one in state], state)


@styled((), refused="during an iteration", add=few, last=None)
def outdated(state, action):
    if action.f == "add":
        return (*state, action.value)
    items = [0, *state]
    backwards = reversed(items)
    items.append(9)
    return returns(action, next(backwards), state)


@styled((), refused="a generator function", add=few, read=None)
def generating(state, action):
    def entries():
        yield from state

    return (*state, action.value) if action.f == "add" else returns(action, [*entries()], state)


@styled((), add=few, rotate=None, read=None)
def rotating(state, action):
    items = list(state)
    if action.f == "rotate":
        return (*items, items.pop(0))[-5:] if items else state
    return (*state, action.value) if action.f == "add" else returns(action, items, state)


@styled((("a", 1),), put=key_and(few), move=key, read=None)
def moving(state, action):
    entries = dict(state)
    if action.f == "move":
        return tuple({**entries, "last": entries.pop(action.value, None)}.items())
    if action.f == "put":
        return tuple((entries | dict([action.value])).items())
    return returns(action, entries, state)


@styled((), refused="unpacking in a comprehension", add=unique, read=None)
def flattened_pairs(state, action):
    if action.f == "add":
        return (*state, (action.value, 0))
    return returns(action, [*pair for pair in state], state)


@styled((), refused="unpacking in a comprehension", put=key_and(few), read=None)
def merged_pairs(state, action):
    if action.f == "put":
        return (*state, tuple(action.value))
    return returns(action, {**{name: item} for name, item in state}, state)


@styled(
    frozendict(), put=key_and(few), add=key_and(few), drop=key, get=key, has=key, read=None,
    names=None, size=None,
)  # fmt: skip
def frozen_map(state, action):
    if action.f == "put":
        state |= {action.value[0]: action.value[1]}
        return state
    if action.f == "add":
        name, amount = action.value
        return frozendict({**state, name: state.get(name, 0) + amount})
    if action.f == "drop":
        return frozendict({name: item for name, item in state.items() if name != action.value})
    if action.f == "get":
        return returns(action, state[action.value] if action.value in state else None, state)
    if action.f == "has":
        return returns(action, isinstance(state, dict) or action.value in state, state)
    if action.f == "read":
        return returns(action, dict(state), state)
    return returns(action, sorted(state) if action.f == "names" else len(state), state)


@styled((0, frozendict(a=1)), put=key_and(few), take=key, reset=None, get=key, version=None)
def frozen_field(state, action):
    version, entries = state
    if action.f == "put":
        return version + 1, entries | frozendict([action.value])
    if action.f == "take":
        left = dict(entries)
        return returns(action, left.pop(action.value, None), (version, frozendict(left)))
    if action.f == "reset":
        return version, frozendict(b=version)
    return returns(action, entries.get(action.value) if action.f == "get" else version, state)


@styled((), refused="a frozendict inside another container", add=key, read=None)
def nested_frozen_maps(state, action):
    if action.f == "add":
        return (*state, frozendict({action.value: 1}))
    return returns(action, [sorted(one) for one in state], state)


@styled(None, refused="a state whose form changes", put=key, read=None)
def late_frozen_map(state, action):
    if action.f == "put":
        return frozendict({action.value: 1})
    return returns(action, sorted(state or ()), state)

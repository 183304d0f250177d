"""A read is taken to hide the order of a dictionary only if every order gives the same result."""

from itertools import permutations

import pytest

import gong
from gong.checker.models.classes.iterations import hides_order
from gong.history import Operation, Outcome


class Blind:
    def __init__(self, pairs=()):
        self.d = dict(pairs)

    def keys(self):
        """A docstring does not matter."""
        return sorted(self.d)

    def pairs(self):
        return sorted([key, item] for key, item in self.d.items() if not key.startswith("c"))

    def copied(self):
        return dict(self.d)

    def chosen(self):
        return {key: item for key, item in self.d.items() if item > 1}

    def total(self):
        return sum(self.d.values())

    def count(self):
        return sum(1 for item in self.d.values() if item == 1)


class Seeing(Blind):
    @property
    def _first(self):
        return next(iter(self.d))

    def listed(self):
        return list(self.d)

    def with_ties(self):
        return sorted(self.d, key=len)

    def inverted(self):
        return {item: key for key, item in self.d.items()}

    def but_first(self):
        return sorted(key for key in self.d if key != self._first)

    def numbered(self):
        return sorted((number, key) for number, key in enumerate(self.d))

    def after_a_look(self):
        first = self._first
        return sorted(key for key in self.d if key != first)

    def merged(self):
        return {**{item: key} for key, item in self.d.items()}

    def shadowed(self, sorted=list):  # noqa: A002 - that is the case
        return sorted(self.d)


PAIRS = [("a", 1), ("b", 1), ("c", 2)]
CASES = [(f, PAIRS) for f in dir(Seeing) if not f.startswith("_")]
CASES.append(("total", [("a", 1e200), ("b", 1e100), ("c", 1.0), ("d", -1e200), ("e", -1e100)]))
CASES.append(("keys", [(frozenset("a"), 1), (frozenset("b"), 1)]))


@pytest.mark.parametrize(("f", "pairs"), CASES)
def test_the_proof_agrees_with_trying_every_order(f, pairs):
    first, *others = (getattr(Seeing(order), f)() for order in permutations(pairs))
    assert hides_order(Seeing(pairs), f, "d") == all(other == first for other in others)


class Unpacking(Blind):
    def merged(self):
        return {**key for key in self.d}

    def flattened(self):
        return sorted([*key for key in self.d])


@pytest.mark.parametrize("f", ["merged", "flattened"])
def test_an_unpacked_key_is_not_taken_for_the_key(f):
    assert not hides_order(Unpacking(PAIRS), f, "d")


class Names:
    def __init__(self):
        self.d = {}

    def add(self, name):
        self.d[name] = None

    @gong.read_only
    def ordered(self):
        return sorted(self.d)

    @gong.read_only
    def copied(self):
        return dict(self.d)

    @gong.read_only
    def cloned(self):
        return self.d.copy()

    @gong.read_only
    def listed(self):
        return list(self.d)


@pytest.mark.parametrize(
    ("f", "states"), [("ordered", 1), ("copied", 1), ("cloned", 1), ("listed", 2)]
)
def test_two_orders_of_insertion_are_one_state_unless_a_read_can_tell(f, states):
    read = Operation(
        index=0,
        process=0,
        f=f,
        output=[],
        outcome=Outcome.OK,
        call=0,
        return_=1,
        call_time=0,
        return_time=1,
    )
    model = gong.model_of(Names).reading([read])
    orders = permutations([gong.Action("add", "a"), gong.Action("add", "b")])
    assert len({model.step(model.step(model.initial, a), b) for a, b in orders}) == states


class Job:
    def __init__(self, owner, name):
        self.owner, self.name = owner, name
        self.fields = {"tags": []} if name == "a" else {}

    @property
    def place(self):
        return list(self.owner.d).index(self.name)


class Jobs:
    """The source of each read hides the order, but the items reveal it."""

    def __init__(self):
        self.d = {}

    def add(self, name):
        self.d[name] = Job(self, name)

    @gong.read_only
    def places(self):
        return {name: job.place for name, job in self.d.items()}

    @gong.read_only
    def first_tags(self):
        return {name: job.fields["tags"][0] for name, job in self.d.items()}


@pytest.mark.medium
@pytest.mark.parametrize("engine", ["auto", "reference"])
@pytest.mark.parametrize(("names", "kind"), [("ba", "linearizable"), ("ab", "not-linearizable")])
@pytest.mark.parametrize("read", [("places", {"b": 0, "a": 1}), ("first_tags", "KeyError")])
def test_an_order_that_the_items_reveal_decides_the_verdict(tmp_path, read, names, kind, engine):
    f, output = read
    with gong.Recorder(tmp_path / "jobs.jsonl") as recorder:
        client = recorder.client()
        for name in names:
            with client.operation("add", name) as operation:
                operation.ok()
        with client.operation(f) as operation:
            operation.ok(output)
    history = gong.load(tmp_path / "jobs.jsonl")
    assert gong.check(history, gong.model_of(Jobs), engine=engine).kind == kind

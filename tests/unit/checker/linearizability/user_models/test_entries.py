"""A class of separate entries is decided without any hint, and the verifier checks that on the plain class."""

import random

import pytest
from msgspec import structs

from benchmarks.custom_models import entry_classes
from benchmarks.custom_models.entries import history_of
from gong import read_only
from gong.checker import Budget, Linearizable, ModelError, NotLinearizable, model_of
from gong.checker.formal import check
from gong.checker.linearizability.user_models.provers.entries.layouts import choose
from gong.checker.linearizability.user_models.provers.entries.search import EntrySearch
from gong.checker.support.shrink_steps import Layout, Rule, Step
from gong.checker.verifier.certificate import CoreEvidence, certify, decode, write
from gong.checker.verifier.verify import flaw_of_core, verify
from gong.history import Operation, Outcome

SPLIT = Layout(split=(("values",),))


def one_by_one(*calls):
    return [
        Operation(
            index=n, process=0, f=f, value=value, output=output, outcome=Outcome.OK, call=2 * n,
            return_=2 * n + 1, call_time=None, return_time=None,
        )
        for n, (f, value, output) in enumerate(calls)
    ]  # fmt: skip


def searched(kind, history):
    return next(filter(None, EntrySearch(model_of(kind), history).steps()), None)


def objection(kind, history, deleted=(), layout=SPLIT):
    steps = (
        Step(rule=Rule.KEY, operation=0),
        Step(rule=Rule.ENTRIES, layout=layout, operations=deleted),
    )
    core = CoreEvidence(
        operations=tuple(one.index for one in history if one.index not in deleted), steps=steps,
        is_minimal=False, found_by="", found=(), explanation="",
    )  # fmt: skip
    flaw = flaw_of_core(history, model_of(kind), core, 1000)
    return flaw and flaw.reason


class Store:
    def __init__(self):
        self.values = {}

    def put(self, name, value):
        self.values[name] = value

    def get(self, name):
        return self.values.get(name)

    def count(self):
        return len(self.values)

    def everything(self):
        return dict(self.values)

    def clear(self):
        self.values.clear()

    def put_if_plain(self, name, value):
        if type(self.values) is dict:
            self.values[name] = value

    def swap_upwards(self, one, other):
        self.values[one] = self.values.get(other, 0) + 1

    @read_only
    def names(self):
        return list(self.values)


WRITES = ("put", ["a", 1], None), ("put", ["b", 2], None), ("put", ["a", 3], None)


@pytest.mark.slow
@pytest.mark.parametrize("undone", [0, 40])
@pytest.mark.parametrize("kind", entry_classes.REQUESTS)
def test_histories_with_crashes_are_decided_and_have_certificates(kind, undone, tmp_path):
    history, model = history_of(kind, 0, operations=300, undone=undone), model_of(kind)
    verdict = check(history, model, budget=Budget(time_limit_s=120))
    assert isinstance(verdict, NotLinearizable if undone else Linearizable)
    assert not undone or verdict.is_confirmed
    write(path := tmp_path / "certificate", certify(history, verdict, model="class"))
    assert verify(history, decode(path.read_bytes()), model) is None


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "layout"),
    [
        (entry_classes.Votes, Layout(split=(("votes",),), tallied=(("requests",),))),
        (entry_classes.Canvas, Layout(split=(("rows",), ("rows", "*")))),
        (entry_classes.Shop, Layout(split=(("products",),), tallied=(("audit",),))),
    ],
)
def test_busy_containers_are_split_and_tallies_are_ignored(kind, layout):
    model = model_of(kind)
    actions = [model.action(one) for one in history_of(kind, 0, operations=200, undone=0)]
    assert choose(model, actions, ()).layout == layout


def test_a_violation_names_the_entry_the_missed_write_and_the_expected_result():
    history = one_by_one(*WRITES, ("count", None, 2), ("get", "a", 1))
    found = searched(Store, history).counterexample
    assert found.explanation.split("\n") == [
        'Stale read: get "a" returned 1, which fits the state before put ["a", 3].',
        '  1. put ["a", 3] (process 0, operation 2).',
        '  2. Then get "a" returned 1 (process 0, operation 4).',
        'During that call, self.values["a"] could only be 3, so get would return 3.',
    ]
    assert found.steps[-1] == Step(rule=Rule.ENTRIES, layout=SPLIT, operations=(3,))
    assert objection(Store, history, deleted=(3,)) is None


class Registry(dict):
    def bind(self, name, value):
        self[name] = value


ON_DICT = {"__setitem__": 2, "setdefault": 2, "pop": 2, "get": 1, "__contains__": 1}


@pytest.mark.medium
@pytest.mark.parametrize(
    ("kind", "arities"),
    [
        (dict, ON_DICT),
        (Registry, ON_DICT | {"bind": 2}),
        (set, {"add": 1, "discard": 1, "__contains__": 1}),
        (list, {"append": 1, "count": 1, "__contains__": 1}),
    ],
)
def test_a_model_that_is_itself_a_container_convicts_only_wrong_results(kind, arities):
    for seed in range(10):
        rng, plain, calls = random.Random(seed), kind(), []
        for f in rng.choices(list(arities), k=20):
            arguments = rng.choices(range(4), k=arities[f])
            value = arguments if len(arguments) > 1 else arguments[0]
            calls.append((f, value, getattr(plain, f)(*arguments)))
        assert not hasattr(searched(kind, one_by_one(*calls)), "counterexample")
        wrong = one_by_one(*calls, ("__contains__", 0, 0 not in plain))
        assert not hasattr(searched(kind, wrong), "order")


def test_a_dictionary_as_the_model_is_split():
    writes = (("__setitem__", value, None) for _, value, _ in WRITES)
    found = searched(dict, one_by_one(*writes, ("get", "a", 1))).counterexample
    assert found.explanation.startswith('Stale read: get "a" returned 1')


def test_a_read_of_everything_sees_the_order_of_the_plain_dictionary():
    assert searched(Store, one_by_one(*WRITES, ("names", None, ["a", "b"]))).order == [0, 1, 2, 3]
    assert searched(Store, one_by_one(*WRITES, ("names", None, ["b", "a"]))) is None


def test_a_read_that_lists_the_entries_shows_which_of_two_writes_came_last():
    history = one_by_one(*WRITES, ("everything", None, {"a": 1, "b": 2}))
    history[0] = structs.replace(history[0], return_=4.5)
    assert searched(Store, history).order[-2:] == [0, 3]


def test_an_update_of_everything_is_neither_split_nor_deleted():
    history = one_by_one(*WRITES, ("clear", None, None), ("get", "a", None))
    assert searched(Store, history) is None
    assert "operation 3 uses more than single entries" in objection(Store, history)
    assert "operation 3 may change the object" in objection(Store, history, deleted=(3,))


def test_a_method_that_notices_the_watching_is_not_convicted():
    history = one_by_one(*WRITES, ("put_if_plain", ["a", 4], None), ("get", "a", 4))
    assert "operation 3 has another effect on the plain class" in objection(Store, history)
    assert searched(Store, history) is None


def test_a_value_that_a_result_depends_on_cannot_be_ignored():
    history = one_by_one(*WRITES, ("get", "a", 3))
    for role in ("tallied", "unread"):
        layout = structs.replace(SPLIT, **{role: (("values", "*"),)})
        assert "operation 3 uses more" in objection(Store, history, layout=layout)


@pytest.mark.slow
def test_calls_that_feed_each_other_end_the_search():
    history = one_by_one(
        ("swap_upwards", ["a", "b"], None), ("swap_upwards", ["b", "a"], None), ("get", "a", 0)
    )
    history[:2] = [structs.replace(o, outcome=Outcome.UNKNOWN, return_=None) for o in history[:2]]
    assert searched(Store, history) is None
    assert "too many possible values" in objection(Store, history)


class Recognising(Store):
    def get(self, name):
        return self.values.get(name) if type(self.values) is dict else None


class Catching(Store):
    def get(self, name):
        try:
            return dict.__getitem__(self.values, name)
        except KeyError, TypeError:
            return None


@pytest.mark.parametrize("kind", [Recognising, Catching])
def test_a_method_that_can_recognise_a_stand_in_proves_nothing(kind):
    history = one_by_one(*(("put", [n, n], None) for n in range(30)), ("get", 0, 0))
    assert searched(kind, history) is None
    assert "another effect on the plain class" in objection(kind, history)


def test_the_mark_of_a_read_that_is_left_out_is_checked():
    class Purging(Store):
        @read_only
        def count(self):
            self.values = {name: n for name, n in self.values.items() if n >= 0}
            return len(self.values)

    puts = [("put", [n, n], None) for n in range(9)]
    history = one_by_one(*puts, ("put", [0, -1], None), ("count", None, 8), ("get", 0, None))
    with pytest.raises(ModelError, match=r"count is marked with @gong\.read_only, but it changed"):
        searched(Purging, history)
    with pytest.raises(ModelError, match=r"count is marked with @gong\.read_only, but it changed"):
        objection(Purging, history, deleted=(10,))


def test_a_deleted_read_may_not_add_to_an_attribute_that_the_object_lacks_at_first():
    class Counting(Store):
        calls = 0

        def touch(self):
            self.calls += 1

        def touched(self):
            return self.calls

    history = one_by_one(("touch", None, None), ("touched", None, 1))
    assert "may change the object" in objection(
        Counting, history, (0,), Layout(tallied=(("calls",),))
    )

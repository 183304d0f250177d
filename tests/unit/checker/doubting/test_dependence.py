"""A history passes only if a system that discards all updates would not."""

import io
import json
from random import Random

import pytest

import gong
from gong.checker import ILLEGAL, UNKNOWN, Model
from gong.checker.doubting.dependence import OPERATIONS_MIN
from gong.checker.models.similar import Preloaded
from gong.checker.stages import case
from gong.history import History
from gong.history.columns import Columns

HALF = OPERATIONS_MIN // 2


def done(f, key=None, value=None, output=None):
    return {"f": f, "key": key, "value": value, "output": output}


def history_of(records):
    lines = (
        json.dumps({"process": 0, "call": 10 * at, "return": 10 * at + 5, **record})
        for at, record in enumerate(records)
    )
    return gong.load(io.BytesIO("".join(f"{line}\n" for line in lines).encode()))


@pytest.fixture(params=["columns", "objects"])
def doubts(request, monkeypatch):
    def find(model, records, **options):
        history = history_of(records)
        if request.param == "objects":
            monkeypatch.setattr(case, "columns_of", lambda *_: None)
            history = History(operations=[*history.operations])
        verdict = gong.check(history, model, **options)
        assert verdict.outcome == "passed" or verdict.formal
        return [each.kind for each in getattr(verdict, "doubts", ())]

    return find


class Store:
    def __init__(self):
        self.value = None

    def put(self, value):
        self.value = value

    def get(self):
        return self.value


class Cell(Model):
    name = "cell"

    def step(self, state, action):
        if action.f == "put":
            return action.value
        return state if action.output in (state, UNKNOWN) else ILLEGAL


PUTS = [done("put", f"a{n}", n) for n in range(HALF)]
GETS = [done("get", f"a{n}") for n in range(HALF)]
OTHER_GETS = [done("get", f"b{n}") for n in range(HALF)]
SEEN = done("get", "a7", None, 7)


@pytest.mark.medium
@pytest.mark.parametrize(
    "model", ["kv", "range-kv", Cell(), gong.model_of(Store)], ids=["kv", "range", "step", "class"]
)
def test_one_read_must_see_a_write(doubts, model):
    assert doubts(model, GETS + PUTS) == ["no result"]
    assert doubts(model, PUTS + OTHER_GETS) == ["no result"]
    assert doubts(model, GETS + GETS) == ["no result"]
    assert doubts(model, [*PUTS, SEEN, *OTHER_GETS]) == []


@pytest.mark.parametrize("consistency", ["sequential", "mdl"])
def test_weaker_orders_need_the_same_evidence(doubts, consistency):
    assert doubts("kv", GETS + PUTS, consistency=consistency) == ["no result"]
    assert doubts("kv", [*GETS, *PUTS, SEEN], consistency=consistency) == []


def test_a_short_history_needs_only_a_read(doubts):
    assert doubts("kv", GETS[1:] + PUTS) == []
    assert doubts("kv", PUTS) == ["no result"]


def test_a_read_of_the_initial_value_is_no_evidence(doubts):
    records = [done("write", None, 0), done("read", None, None, 0)] * HALF
    assert doubts("register", records) == []
    assert doubts("register", records, initial=0) == ["no result"]


@pytest.mark.parametrize(("removed", "found"), [(True, []), (None, ["no result"])])
def test_a_remove_is_evidence_only_if_it_says_that_it_found_its_element(doubts, removed, found):
    assert doubts("set", [done("add", None, 1), done("remove", None, 1, removed)] * HALF) == found


@pytest.mark.parametrize("first", [0, 1])
def test_a_sum_is_evidence_only_if_it_includes_another_add(doubts, first):
    adds = [done("add", key, 1, first) for key in range(OPERATIONS_MIN)]
    assert doubts("counter", adds) == ["no result"]
    assert doubts("counter", [*adds, done("add", 0, 1, first + 1)]) == []


class Permits:
    def __init__(self):
        self.held = set()

    def acquire(self, token):
        is_free = len(self.held) < 3
        self.held |= {token} if is_free else set()
        return is_free

    def release(self, token):
        self.held.discard(token)


def test_a_model_that_can_refuse_a_call_needs_no_other_evidence(doubts):
    turns = [(done("acquire", None, n, True), done("release", None, n)) for n in range(HALF)]
    assert doubts(gong.model_of(Permits), [each for turn in turns for each in turn]) == []
    assert doubts("mutex", [done("acquire", key) for key in range(OPERATIONS_MIN)]) == []


def test_a_model_that_learns_its_initial_state_needs_two_different_results(doubts):
    reads = [done("get", "a", None, 5)] * OPERATIONS_MIN
    assert doubts(Preloaded(), [*reads, done("put", "a", 6)]) == ["no result"]
    assert doubts(Preloaded(), [*reads, done("put", "a", 6), done("get", "a", None, 6)]) == []


class Charges(Model):
    name = "charges"

    def step(self, state, action):
        return action.output if state in (None, action.output) else ILLEGAL


def test_a_retry_that_must_repeat_its_result_is_evidence(doubts):
    charges = [done("charge", key, None, f"id {key}") for key in range(OPERATIONS_MIN)]
    assert doubts(Charges(), [*charges, charges[0]]) == []


def test_a_bank_must_move_money(doubts):
    transfer = done("transfer", None, {"from": "a", "to": "b", "amount": 1})
    before, after = (done("read", None, None, {"a": a, "b": 50 - a}) for a in (50, 30))
    assert doubts("bank", [before, transfer] * HALF) == ["no result"]
    assert doubts("bank", [*[before, transfer] * HALF, after]) == []
    assert doubts("bank", [*[transfer] * OPERATIONS_MIN, after, after]) == []


def test_a_store_with_revisions_must_return_a_row(doubts):
    puts = [done("put", "a", n, n) for n in range(1, OPERATIONS_MIN + 1)]
    last = OPERATIONS_MIN
    assert doubts("mvcc-kv", [*puts, done("get", "b", None, [last, []])]) == ["no result"]
    assert doubts("mvcc-kv", [*puts, done("get", "a", None, [last, [["a", last, last]]])]) == []


def test_an_ordinary_history_is_settled_by_its_last_operations(monkeypatch):
    history, decoded, value = history_of([*PUTS, SEEN] * 50), [], Columns.value

    def counted(columns, word):
        decoded.append(word)
        return value(columns, word)

    monkeypatch.setattr(Columns, "value", counted)
    assert gong.check(history, "kv")
    with_question = len(decoded)
    decoded.clear()
    monkeypatch.setattr("gong.checker.doubting.coverage.has_evidence", lambda *_: True)
    assert gong.check(history, "kv")
    assert with_question - len(decoded) <= 3


def answered(requests, *, discards):
    """Return the requests with the results of a key-value store."""
    store, records = {}, []
    for f, key, value in requests:
        old, output = store.get(key), None
        new = {"put": value, "delete": None}.get(f, old)
        if f == "cas":
            output = old == value[0]
            new = value[1] if output else old
        store[key] = None if discards else new
        records.append(done(f, key, value, old if f == "get" else output))
    return records


@pytest.mark.slow
def test_the_doubt_arises_exactly_if_a_store_without_updates_gives_the_same_results(doubts):
    outcomes = set()
    for seed in range(40):
        rng, requests = Random(seed), []
        for f in rng.choices(["put", "get", "cas", "delete"], k=OPERATIONS_MIN):
            value = {"put": rng.randint(1, 2), "cas": [rng.choice([None, 1]), 2]}.get(f)
            requests.append((f, rng.randrange(150), value))
        records = answered(requests, discards=False)
        outcomes.add(is_empty := records == answered(requests, discards=True))
        assert doubts("kv", records) == (["no result"] if is_empty else []), f"seed {seed}"
    assert outcomes == {True, False}

"""A user's model is left unaltered, its usual mistakes are refused, and its verdicts are questioned."""

import json
import pickle  # noqa: TID251 - a process pool pickles the model
from dataclasses import dataclass, replace
from functools import cached_property
from typing import NamedTuple

import pytest
from msgspec import structs

import gong
from gong import ILLEGAL, UNKNOWN
from gong.bugs import StepFailed
from gong.checker import ANYWHERE, ModelError, StreamingChecker, lint, several
from gong.checker.linearizability import confirmation
from gong.checker.linearizability.per_key import all_keys
from gong.checker.linearizability.search.lowering import native_search
from gong.checker.linearizability.shrink import cut_down
from gong.checker.model import Restarted
from gong.checker.models.built_in import is_built_in
from gong.checker.models.by_name import BUILT_IN_NAMES
from gong.checker.models.starting import starting_in
from gong.checker.support.shrink_steps import Rule, Step
from gong.checker.verifier import known_models
from gong.history import Invocation, Ok
from tests.support.checker.model_samples import saved
from tests.support.command_line import caller
from tests.support.strategies import timeline


def in_turn(*rows):
    return timeline(*((*row, 2 * n, 2 * n + 1) for n, row in enumerate(rows)))


CORRECT = in_turn(("put", 1, None), ("get", None, 1), ("put", 2, None), ("get", None, 2))
STALE = in_turn(("put", 1, None), ("get", None, 1), ("put", 2, None), ("get", None, 1))


def model_of(step, initial=0, **members):
    members = {"name": "mine", "initial": initial, "step": step, **members}
    return type("Mine", (gong.Model,), members)()


def register(_self, state, action):
    if action.f == "put":
        return action.value
    return state if action.output in (state, UNKNOWN) else ILLEGAL


# The model is not altered


@dataclass(frozen=True)
class Slot(gong.Model):
    name = "slot"
    initial: object = None

    def step(self, state, action):
        return self.initial if action.f == "clear" else register(self, state, action)


def test_the_initial_option_changes_where_a_history_starts_but_not_what_step_means():
    history = in_turn(("get", None, 5), ("clear", None, None), ("get", None, None))
    assert gong.check(history, Slot(), initial=5)
    assert not gong.check(history, Slot())
    assert gong.check(history, pickle.loads(pickle.dumps(Slot().with_initial(5))))


def test_a_restarted_model_has_every_member_of_the_users():
    model = model_of(register, operations=("put",), state_noun="cell", is_observer=lambda *_: True)
    again = starting_in(starting_in(model, 1, action=str), 2)
    assert (again.initial, again.action, model.initial) == (2, str, 0)
    own = ("initial", "action", "reading", "running", "with_initial")
    for name in {"name", *(n for n in vars(gong.Model) if not n.startswith("_"))} - {*own}:
        assert getattr(again, name) == getattr(model, name)
    assert isinstance(again, Restarted)


class Point(NamedTuple):
    x: int
    seen: frozenset


@pytest.mark.parametrize(
    ("initial", "value", "state"),
    [
        (None, True, True),
        (0, 5, 5),
        ((), ["a", [1, 2]], ("a", (1, 2))),
        (frozenset(), [1, 2], frozenset({1, 2})),
        ((("a", 10),), [["a", 1], ["b", 2]], (("a", 1), ("b", 2))),
        ((0, frozenset()), [1, [2]], (1, frozenset({2}))),
        (Point(0, frozenset()), [1, [2]], Point(1, frozenset({2}))),
        (frozendict(), {"a": [1]}, frozendict(a=(1,))),
        (frozendict(a=frozenset()), {"b": [1]}, frozendict(b=frozenset({1}))),
        (frozendict({1: 0}), {"2": 5}, frozendict({2: 5})),
        (frozendict(a=0), {"2": 5}, frozendict({"2": 5})),
        ((0, frozendict()), [1, {"a": 2}], (1, frozendict(a=2))),
    ],
)
def test_an_initial_value_gets_the_types_of_the_models_own(initial, value, state):
    assert repr(model_of(register, initial).with_initial(value).initial) == repr(state)


@pytest.mark.parametrize(
    ("initial", "value"),
    [
        (None, [1]), (0, [1]), ((), 1), ((), {"a": 1}), (frozenset(), None), (Point(0, ()), [1]),
        (frozendict(), {"1": 0}), (frozendict({1: 0}), {"a": 0}), (frozendict(), [1]),
    ],
)  # fmt: skip
def test_an_initial_value_of_an_unknown_form_is_refused(initial, value):
    with pytest.raises(ModelError, match="Give the model a method parse_initial"):
        model_of(register, initial).with_initial(value)


# The model is identified by what it is


@pytest.mark.medium
@pytest.mark.parametrize("name", BUILT_IN_NAMES)
def test_a_file_is_checked_with_its_own_model_whichever_one_it_builds_on(name, tmp_path):
    (file := tmp_path / "wrapping.py").write_text(
        f"import gong\nINNER = gong.find_model({name!r})\n"
        "class Mine(gong.Model):\n    name = 'mine'\n    def step(self, state, action): pass\n"
    )
    assert gong.find_model(str(file)).name == "mine"


def test_a_file_with_an_instance_of_a_part_and_a_class_of_the_whole_is_ambiguous(tmp_path):
    part = "class Part(gong.Model):\n    name = 'part'\n    def step(self, state, action): pass\n"
    (file := tmp_path / "parts.py").write_text(
        f"import gong\n{part}PART = Part()\n{part.replace('Part', 'Whole')}"
    )
    with pytest.raises(ModelError, match="name a model as"):
        gong.find_model(str(file))


@pytest.mark.medium
@pytest.mark.parametrize("name", BUILT_IN_NAMES)
def test_a_subclass_is_a_users_model_whatever_its_module_is_called(name):
    kind = type(gong.find_model(name))
    mine = type("Mine", (kind,), {"__module__": kind.__module__})()
    assert is_built_in(gong.find_model(name))
    assert not is_built_in(mine)
    assert not known_models.is_elementary(mine)
    assert not known_models.is_versioned(mine)


@pytest.mark.parametrize(
    ("name", "rows"),
    [
        ("set", [("add", -1, None), ("add", -1, None)]),
        ("swap-register", [("put", -1, None)]),
        ("fifo-queue", [("enqueue", -1, None)]),
        ("append-list", [("append", -1, None)]),
    ],
)
def test_the_rule_that_a_subclass_adds_is_not_replaced_by_built_in_code(name, rows):
    class Positive(type(gong.find_model(name))):
        def step(self, state, action):
            return ILLEGAL if "-1" in str(action.value) else super().step(state, action)

    assert not gong.check(in_turn(*rows), Positive(), proposed=range(len(rows)))


# Mistakes


def porcupine(_self, state, action):
    return (True, action.value) if action.f == "put" else (action.output == state, state)


def yielding(self, state, action):
    if (after := register(self, state, action)) is not ILLEGAL:
        yield after


async def asynchronous(self, state, action):
    return register(self, state, action)


class Cell:
    value = 0


@dataclass(unsafe_hash=True)
class HashedCell:
    value: int = 0


def in_place(_self, state, action):
    cell = state[0] if isinstance(state, tuple) else state
    if action.f == "put":
        cell.value = action.value
    return state if action.f == "put" or action.output == cell.value else ILLEGAL


def in_the_model(self, state, action):
    if action.f == "put":
        self.value = action.value
    return state if action.f == "put" or action.output == self.value else ILLEGAL


MISTAKES = [
    ("returns a pair", lambda: model_of(porcupine)),
    ("returns a pair", lambda: model_of(porcupine, None)),
    ("returns a pair", lambda: model_of(lambda *given: porcupine(*given)[::-1])),
    ("returns a pair", lambda: model_of(lambda _, state, _action: (True, state), (False, None))),
    ("yields its states", lambda: model_of(yielding)),
    ("yields its states", lambda: model_of(yielding, nondeterministic=True)),
    ("has an async `step`", lambda: model_of(asynchronous)),
    ("changed its state in place", lambda: model_of(in_place, Cell())),
    ("changed its state in place", lambda: model_of(in_place, HashedCell())),
    ("changed its state in place", lambda: model_of(in_place, (Cell(),))),
    ("gave two different results", lambda: model_of(in_the_model)),
]


@pytest.mark.medium
@pytest.mark.parametrize("history", [CORRECT, STALE])
@pytest.mark.parametrize("consistency", ["linearizable", "sequential"])
@pytest.mark.parametrize(("words", "model"), MISTAKES, ids=range(len(MISTAKES)))
def test_a_usual_mistake_is_refused_by_name(words, model, history, consistency):
    with pytest.raises(ModelError, match=rf"the model mine {words}.*test_user_models.py, line"):
        gong.check(history, model(), consistency=consistency)


@pytest.mark.parametrize(("words", "model"), MISTAKES, ids=range(len(MISTAKES)))
def test_the_streaming_checker_refuses_the_same_mistakes(words, model):
    def stream():
        checker = StreamingChecker(model())
        for o in CORRECT:
            checker.feed(Invocation(process=0, f=o.f, value=o.value))
            checker.feed(Ok(process=0, f=o.f, value=o.output))
        checker.finish()

    with pytest.raises(ModelError, match=words):
        stream()


def test_a_change_in_place_is_found_in_a_rare_branch():
    def step(self, state, action):
        return in_place(self, state, action) if action.value == 30 else state

    with pytest.raises(ModelError, match="in place"):
        gong.check(in_turn(*(("put", n, None) for n in range(40))), model_of(step, Cell()))


class Lazy:
    def __init__(self, value):
        self.value = value

    @cached_property
    def shown(self):
        return [self.value]


def lazily(_self, state, action):
    if action.f == "put":
        return Lazy(action.value)
    return state if [action.output] == state.shown else ILLEGAL


def flagged(_self, state, action):
    if action.f == "put":
        return True, action.value
    return state if state and action.output == state[1] else ILLEGAL


@pytest.mark.parametrize(
    "model",
    [
        model_of(flagged, None),
        model_of(flagged, (False, 0)),
        model_of(lazily, Lazy(0)),
        model_of(register, object()),
        model_of(lambda *given: several({register(*given)} - {ILLEGAL}), nondeterministic=True),
    ],
)
def test_a_correct_model_that_resembles_a_mistake_is_accepted(model):
    assert gong.check(CORRECT[:1], model, known_failure="no result")
    assert gong.check(CORRECT, model).caveat is None
    assert gong.check(STALE, model).is_confirmed


@pytest.mark.parametrize(
    "step",
    [
        lambda _, state, action: action.value if action.f == "put" else state,
        lambda _, state, action: action.value if action.f == "put" else action.output == state,
        lambda _, state, action: state if action.output == state or UNKNOWN else ILLEGAL,
    ],
    ids=["no comparison", "boolean", "always true"],
)
def test_a_model_that_rejects_nothing_leaves_the_verdict_undecided(step):
    model = model_of(step, None)
    verdict = gong.check(STALE, model)
    (doubt,) = verdict.doubts
    assert (doubt.kind, verdict.formal.kind) == ("blind model", "linearizable")
    assert doubt.text in lint(STALE, model, verdict)


def test_a_model_that_accepts_any_first_result_of_many_keys_can_reject():
    def step(_, state, action):
        return action.output["hash"] if state in (None, action.output["hash"]) else ILLEGAL

    history = in_turn(*[("get", None, {"status": "done", "hash": 7})] * 200)
    keyed = [structs.replace(one, key=one.index % 100) for one in history]
    assert gong.check(keyed, model_of(step, None)).kind == "linearizable"


def test_the_only_read_of_a_long_history_shows_that_the_model_can_reject():
    history = in_turn(*(("put", n, n) for n in range(200)), ("get", None, 199))
    assert gong.check(history, model_of(register)).caveat is None


# Confirmation


@pytest.mark.parametrize("shrink", [True, False])
def test_a_violation_of_a_users_model_says_that_it_was_confirmed(shrink):
    assert gong.check(STALE, model_of(register), shrink=shrink).is_confirmed is True
    assert gong.check(STALE, model_of(register), consistency="mdl").is_confirmed is True
    assert gong.check(STALE, gong.find_model("kv"), shrink=shrink).is_confirmed is None


@pytest.mark.parametrize("shrink", [True, False])
@pytest.mark.usefixtures("wrong_proofs")
def test_a_false_violation_of_an_engine_is_not_reported(shrink, monkeypatch):
    check_key = all_keys.check_key
    monkeypatch.setattr(all_keys, "check_key", lambda _part, *rest: check_key(STALE, *rest))
    verdict = gong.check(CORRECT, model_of(register), shrink=shrink)
    assert "independent verifier rejected it" in verdict.reason


def test_a_rejected_proof_fails_any_other_test(monkeypatch):
    check_key = all_keys.check_key
    monkeypatch.setattr(all_keys, "check_key", lambda _part, *rest: check_key(STALE, *rest))
    with pytest.raises(StepFailed, match="the verifier rejected a proof"):
        gong.check(CORRECT, model_of(register))


@pytest.mark.usefixtures("wrong_proofs")
def test_a_violation_that_rests_on_a_false_declaration_is_not_reported():
    def step(self, state, action):
        return state + action.value if action.f == "add" else register(self, state, action)

    def only_in(_self, action):  # false: an add of 1 also matters in other states
        return 0 if action.f == "add" and action.value == 1 else ANYWHERE

    history = in_turn(("add", 2, None), ("add", 1, None), ("get", None, 3))
    assert gong.check(history, model_of(step))
    if native_search() is None:
        pytest.skip("only the native search uses this declaration")
    verdict = gong.check(history, model_of(step, only_in=only_in))
    assert "Check the model's declarations (only_in)" in verdict.reason


def test_states_that_are_equal_but_behave_differently_are_a_mistake_of_the_model():
    def step(_self, state, action):
        is_legal = action.f == "put" or repr(action.output) == repr(state)
        return (action.value if action.f == "put" else state) if is_legal else ILLEGAL

    with pytest.raises(ModelError, match="equal states must behave identically"):
        gong.check(in_turn(("put", 0.0, None), ("get", None, 0)), model_of(step))


@pytest.fixture
def unsound_shrinker(monkeypatch):
    with_core = cut_down._with_core
    step = Step(rule=Rule.OBSERVERS, operations=(0,))

    def spoilt(*given):
        found = with_core(*given)
        return replace(found, steps=(found.steps[0], step, *found.steps[1:]))

    monkeypatch.setattr(cut_down, "_with_core", spoilt)


@pytest.mark.usefixtures("unsound_shrinker", "wrong_proofs")
def test_a_core_that_the_verifier_rejects_is_never_reported(monkeypatch):
    verdict = gong.check(STALE, model_of(register))
    assert (verdict.is_confirmed, verdict.counterexample.core) == (True, (0, 1, 2, 3))
    monkeypatch.setattr(confirmation, "CONFIGURATIONS_MAX", 1)
    assert "step 2 is not sound" in gong.check(STALE, model_of(register)).reason


def test_the_command_says_whether_the_verifier_had_the_time(tmp_path, capsys, monkeypatch):
    records = [{"f": o.f, "value": o.value, "output": o.output} for o in STALE]
    saved(path := tmp_path / "history.jsonl", records)
    command = ("check", path, "--model", f"{__name__}:Slot")
    assert "verifier confirmed this violation" in caller(capsys)(*command).out
    monkeypatch.setattr(confirmation, "CONFIGURATIONS_MAX", 0)
    assert "neither confirm nor refute" in caller(capsys)(*command).out
    done = caller(capsys)(*command, "--json")
    assert (done.code, json.loads(done.out)["counterexample"]["confirmed"]) == (1, False)

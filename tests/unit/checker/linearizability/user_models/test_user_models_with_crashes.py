"""Histories with crashes are decided and explained for plain models, or else the suspect is named."""

import json
import random
import textwrap

import pytest
from msgspec import structs

from benchmarks.custom_models import everyday_models, plain_models
from benchmarks.custom_models.crash_histories import WORKLOADS, with_crashes
from benchmarks.custom_models.plain_histories import stalls
from gong import ILLEGAL, UNKNOWN, Model
from gong.checker import Action, Budget, Linearizable, Undecided, model_of
from gong.checker.errors import StepError
from gong.checker.formal import check
from gong.checker.linearizability.search.lowering import NativeRun, lower, native_search
from gong.checker.linearizability.search.prepare import prepare
from gong.checker.linearizability.user_models.finders.greedy.search import GreedySearch
from gong.checker.linearizability.user_models.finders.guessed import GuessedSearch
from gong.checker.linearizability.user_models.guessed_declarations import Guesser
from gong.checker.linearizability.user_models.suspicions import suspicion_of
from gong.checker.models.source.tracing import UntraceableError, trace
from gong.checker.support.shrink_steps import Part, PartKind, Rule
from gong.checker.support.user_code import module_from_file
from gong.checker.verifier.certificate import certify, read, sealed, write
from gong.checker.verifier.verify import verify
from gong.harness.formatting.verdict_json import as_json
from tests.support.checker.turns import hold_back_exhaustive_search
from tests.support.strategies import operation

pytestmark = pytest.mark.skipif(native_search() is None, reason="no native engine in this build")

BUDGET = Budget(time_limit_s=120, memory_limit_mb=3_000)

NAMES = ["journal", "feed", "undo", "members", "tags", "directory", "profile", "document"]
"""`benchmarks.custom_models.plain --crashes` has these and the slower ones."""


def crashed(name, *, undone=0, operations=400):
    return with_crashes(WORKLOADS[name], random.Random(name), operations=operations, undone=undone)


def in_turn(*requests):
    return [operation(at, *one, call=2 * at, return_=2 * at + 1) for at, one in enumerate(requests)]


@pytest.mark.slow
@pytest.mark.parametrize("name", NAMES)
def test_a_correct_history_with_crashes_passes(name):
    verdict = check(crashed(name).operations, WORKLOADS[name].model, budget=BUDGET, engine="native")
    assert isinstance(verdict, Linearizable)


@pytest.mark.slow
@pytest.mark.parametrize("name", NAMES)
def test_a_crash_that_undoes_operations_is_proved_soon_after_it(name):
    # With 400 operations, the reads of the feed do not show the loss, and that history is valid.
    history, recovered = crashed(name, undone=40, operations=500 if name == "feed" else 400)
    found = check(history, WORKLOADS[name].model, budget=BUDGET).counterexample
    assert recovered <= found.operation < recovered + 50


@pytest.fixture(scope="module")
def lost_entries():
    history = crashed("journal", undone=30).operations
    return history, check(history, everyday_models.Journal(), budget=BUDGET)


@pytest.mark.slow
def test_a_lost_entry_is_explained_by_its_append_and_one_read(lost_entries):
    history, verdict = lost_entries
    append, missing = (history[index] for index in verdict.counterexample.core)
    assert verdict.is_confirmed
    assert append.return_ < missing.call
    assert append.value not in missing.output
    lines = verdict.counterexample.explanation.split("\n")
    assert lines[0].startswith("Lost write: the result of step 2 lacks ")
    assert f' entries, such as "{append.value}"' in lines[0]
    assert f'returned a result without "{append.value}"' in lines[2]


@pytest.mark.slow
def test_a_certificate_names_the_part_and_proves_nothing_with_another(lost_entries, tmp_path):
    history, verdict = lost_entries
    write(tmp_path / "c.json", certify(history, verdict, model="journal"))
    stored, model = read(tmp_path / "c.json"), everyday_models.Journal()
    key, part, *rest = stored.evidence.steps
    assert part.rule is Rule.PART
    assert verify(history, stored, model) is None
    for parts in (Part(PartKind.ELEMENTS, ("other",)),), (Part(PartKind.FIELD, ("x",)),):
        steps = (key, structs.replace(part, parts=parts), *rest)
        forged = structs.replace(stored, evidence=structs.replace(stored.evidence, steps=steps))
        assert verify(history, sealed(forged), model)


LOOPING = """
import gong

class Versions(gong.Model):
    name, initial = "versions", ()

    def step(self, state, action):
        if action.f == "add":
            return (action.value, *state)
        versions = []
        for version in state:
            versions.append(version)
        return state if action.output in (gong.UNKNOWN, versions) else gong.ILLEGAL

"""


@pytest.mark.slow
def test_an_undecided_check_names_the_suspect_and_declarations_that_decide_it(
    tmp_path, monkeypatch
):
    hold_back_exhaustive_search(monkeypatch, turns=40, then_stops=True)
    history = stalls(150, every=30, is_stale=True)
    (tmp_path / "looping.py").write_text(LOOPING)
    verdict = check(history, module_from_file(tmp_path / "looping.py").Versions(), budget=BUDGET)
    assert isinstance(verdict, Undecided)
    suspicion = verdict.suspicion
    assert suspicion.operation == verdict.hard_keys[0].span.operation == 119
    assert suspicion.details.headline.startswith(
        "Suspected violation: the result of step 2 lacks 29 "
    )
    assert suspicion.assumption == (
        "that read never changes the state and shows the whole state, "
        "and that add only extends the state"
    )
    assert "cannot follow a loop over the state" in verdict.explanation
    assert "looping.py, line 11" in verdict.explanation
    assert json.loads(json.dumps(as_json(verdict)))["suspected"]["operation"] == 119
    monkeypatch.undo()
    assert f"\n{suspicion.declarations}\n" in textwrap.indent(verdict.explanation, "  ") + "\n"
    (tmp_path / "pasted.py").write_text(LOOPING + suspicion.declarations)
    declared = check(history, module_from_file(tmp_path / "pasted.py").Versions(), shrink=False)
    assert declared.counterexample.operation == 119


class Latest(Model):
    """While the list is short, `latest` appears to show all of it."""

    name, initial = "latest", ()

    def step(self, state, action):
        if action.f == "post":
            return (action.value, *state)
        expected = len(state) if action.f == "count" else list(state[:5])
        return state if action.output in (expected, UNKNOWN) else ILLEGAL


def greedy_search(history, model):
    problem = prepare(history, model)
    lowered = lower(problem)
    NativeRun(native_search(), problem.table, lowered).advance(20)
    guesser = Guesser(problem.table, lowered)
    greedy = GreedySearch(problem, guesser.observers())
    list(greedy.slices())
    return guesser, greedy


def test_a_count_that_equals_an_argument_does_not_mention_its_update():
    posts = [("post", number, None) for number in (1, 2, 3)]
    _, greedy = greedy_search(
        in_turn(*posts, ("count", None, 3), ("latest", None, [3, 2, 1])), Latest()
    )
    assert greedy.mentions.readers == {0: 4, 1: 4, 2: 4}


def test_a_guess_that_a_valid_order_contradicts_makes_no_violation_probable():
    requests = [("latest", None, [])]
    for number in range(8):
        requests += [("post", number, None), ("latest", None, [*range(number, -1, -1)][:5])]
    guesser, greedy = greedy_search(in_turn(*requests, ("latest", None, [9])), Latest())
    guessed = GuessedSearch(native_search(), greedy.prefixes.problem, guesser)
    list(guessed.slices())
    assert guessed.is_refuted
    suspicion = suspicion_of(greedy, guesser, guessed, None)
    assert suspicion.assumption is None
    assert "only_in" not in suspicion.declarations


def test_a_file_that_has_changed_since_its_import_proves_nothing(tmp_path):
    source = textwrap.dedent("""
        import gong
        class Sum(gong.Model):
            name, initial = "sum", 0
            def step(self, state, action):
                return state + 1
    """)
    (path := tmp_path / "changing.py").write_text(source)
    model = module_from_file(path).Sum()
    path.write_text(source.replace("+ 1", "- 1"))
    with pytest.raises(UntraceableError, match="source is missing"):
        trace(model, [])


def test_a_trace_leaves_no_symbol_in_the_users_containers():
    class Remembering(Model):
        name, initial = "remembering", 0
        last = {"state": None}  # noqa: RUF012

        def step(self, state, action):
            self.last["state"] = state
            return state + 1

    assert len(trace(Remembering(), [Action("add")])) == 1
    assert Remembering.last == {"state": None}


@pytest.mark.slow
def test_an_exception_in_a_reachable_state_is_an_error_and_no_violation():
    class Strict(everyday_models.Directory):
        def step(self, state, action):
            if action.f == "lookup" and action.output is not UNKNOWN:
                return state if dict(state)[action.value] == action.output else ILLEGAL
            return super().step(state, action)

    history = crashed("directory").operations
    first = next(o for o in history[100:] if o.f == "lookup" and o.return_ and o.output is None)
    history = [o for o in history if o.f != "lookup" or o.index >= first.index]
    with pytest.raises(StepError, match="KeyError"):
        check(
            [structs.replace(o, index=at) for at, o in enumerate(history)], Strict(), budget=BUDGET
        )


LONG = [f"entry-{number}" for number in range(20)]


@pytest.mark.medium
@pytest.mark.parametrize(
    ("model", "requests", "headline"),
    [
        (
            everyday_models.Journal(),
            [*(("append", one, None) for one in LONG), ("read", None, LONG[:-1])],
            'Lost write: the result of step 2 lacks the entry "entry-19".',
        ),
        (
            everyday_models.Journal(),
            [("append", "a", None), ("read", None, []), ("read", None, ["a"])],
            'Stale read: the result of step 2 lacks the entry "a".',
        ),
        (
            everyday_models.Journal(),
            [*(("append", one, None) for one in LONG), ("read", None, [*LONG, "entry-3"])],
            "Duplicate write: step 1 appears to have taken effect twice.",
        ),
        (
            everyday_models.Journal(),
            [*(("append", one, None) for one in LONG), ("read", None, [*LONG[:-2], *LONG[:-3:-1]])],
            (
                'No valid order: the result of step 1 has "entry-19" at [18], '
                'where the model expects "entry-18".'
            ),
        ),
        (
            plain_models.Text(),
            [*(("append", f"{one};", None) for one in LONG), ("get", None, "entry-0;")],
            'Lost write: the result of step 2 lacks 19 entries, such as "entry-1;".',
        ),
        (
            everyday_models.Scores(),
            [
                *(("submit", [one, 5], None) for one in LONG),
                ("table", None, dict.fromkeys(LONG, 5) | {LONG[7]: 4}),
            ],
            'No valid order: the result of step 1 has 4 at ["entry-7"], where the model expects 5.',
        ),
    ],
)
def test_the_explanation_says_what_differs(model, requests, headline):
    assert check(in_turn(*requests), model).counterexample.details.headline == headline


def test_an_entry_that_was_still_being_added_is_not_called_lost():
    class Members:
        def __init__(self):
            self.names = set()

        def add(self, name):
            self.names.add(name)

        def everyone(self):
            return sorted(self.names)

    history = [
        operation(0, "add", "lost", call=0, return_=1),
        operation(1, "add", "kept", call=2, return_=3),
        operation(2, "add", "late", call=4, return_=6),
        operation(3, "everyone", None, ["kept"], call=5, return_=7),
    ]
    headline = check(history, model_of(Members)).counterexample.details.headline
    assert headline.endswith('lacks the entry "lost".')


def test_the_explanation_shows_a_rejected_result_that_is_null():
    history = in_turn(("bind", ["a", 1], None), ("lookup", "a", None))
    found = check(history, everyday_models.Directory()).counterexample
    assert 'lookup "a" started and returned null' in found.explanation

"""The plan is complete and documented, and the pipeline runs each stage once and in order."""

import re
from collections.abc import Callable
from pathlib import Path

import pytest
from click.testing import CliRunner

from gong.checker import NotLinearizable, OperationError, check, cut_down, find_model, pipeline
from gong.checker.input.value_flow import flow_of
from gong.checker.linearizability import lazy_engines, plan
from gong.checker.linearizability.columnar import IS_NATIVE
from gong.checker.linearizability.key_engine import Accepted
from gong.checker.linearizability.search import general
from gong.checker.linearizability.specialized.registers.register import RegisterZones
from gong.checker.models.built_in import BUILT_IN, record_of
from gong.checker.models.by_name import MODEL_NAMES
from gong.checker.models.register import Register
from gong.checker.models.routes import Plan
from gong.checker.models.set import SilentSet
from gong.checker.stages import explanation
from gong.checker.stages.engines import tracing
from gong.harness.cli.check import command
from gong.history import Operation
from tests.support.paths import ROOT
from tests.support.strategies import operation

KEY_ENGINES = [*lazy_engines._KEY_ENGINES]
ENGINES_PAGE = ROOT / "docs" / "internals" / "engines.md"
REGISTER = find_model("register")

needs_columns = pytest.mark.skipif(not IS_NATIVE, reason="no native engine in this build")


def in_turn(*rows: tuple[str, object, object]) -> list[Operation]:
    return [
        operation(i, call=2 * i, return_=2 * i + 1, f=f, value=value, output=output)
        for i, (f, value, output) in enumerate(rows)
    ]


STALE = in_turn(("write", 1, None), ("write", 2, None), ("read", None, 1))


def engines_run_by(run: Callable[[], object]) -> list[str]:
    lines: list[str] = []
    with tracing(lines.append):
        run()
    return [line.partition(":")[0] for line in lines]


def test_the_documentation_describes_every_engine() -> None:
    page = ENGINES_PAGE.read_text()
    described = {
        name.strip()
        for line in page.splitlines()
        if line.startswith("| ")
        for name in line.split("|")[1].split(",")
    }
    assert {*plan.ENGINES, *KEY_ENGINES} - described == set()


def test_every_model_has_a_plan_and_every_engine_is_used_and_exists() -> None:
    plans = [record.plan for record in (*BUILT_IN.values(), record_of(SilentSet(frozenset())))]
    routed = {name for its in plans for name in its.on_columns}
    assert routed | {name for its in plans for name in its.first} | {plan.PER_KEY} == set(
        plan.ENGINES
    )
    assert {name for its in plans for name in its.per_key} == set(KEY_ENGINES)
    assert all(callable(lazy_engines.engine(name)) for name in plan.ENGINES)
    assert all(plan.key_engines(find_model(name)) for name in MODEL_NAMES)


def test_no_string_names_a_class_or_a_function() -> None:
    """Neither mypy, the import rules nor an editor would follow such a string."""
    sources = (path.read_text() for path in Path(pipeline.__file__).parent.rglob("*.py"))
    places = {place for text in sources for place in re.findall(r'"(\w+\.[\w.]+:\w+)"', text)}
    assert places == {"package.module:NAME"}  # this one is in an error message


@pytest.mark.medium
@pytest.mark.parametrize("name", BUILT_IN)
def test_a_built_in_model_finds_its_record_and_a_subclass_does_not(name: str) -> None:
    model, record = find_model(name), BUILT_IN[name]
    assert record_of(model) is record
    assert record.is_basic or flow_of(model) is not None
    assert all(find_model(alias) is model for alias in record.aliases)
    mine = type("Mine", (type(model),), {"__module__": __name__})
    assert record_of(mine.__new__(mine)) not in BUILT_IN.values()


def test_a_model_of_the_user_gets_no_specialized_engine_whatever_its_name() -> None:
    class Mine(Register):
        pass

    assert engines_run_by(lambda: check(STALE, Mine())) == [plan.PER_KEY]
    assert plan.key_engines(Mine()) == ()


@needs_columns
def test_the_plan_ends_with_the_engine_that_decides() -> None:
    assert engines_run_by(lambda: check(STALE[:2], REGISTER)) == ["zones"]
    assert engines_run_by(lambda: check(STALE, REGISTER)) == ["zones", "contradiction"]
    assert engines_run_by(lambda: check(STALE, REGISTER, engine="reference")) == [plan.PER_KEY]


@needs_columns
def test_a_register_violation_is_searched_once(monkeypatch: pytest.MonkeyPatch) -> None:
    repeated = [("write", 1, None), ("read", None, 1), ("write", 2, None), ("read", None, 2)] * 2
    history, model = in_turn(*repeated, ("read", None, 1), *repeated), REGISTER
    brief = check(history, model, shrink=False)
    by_general_search = check(history, model, engine="native")
    assert isinstance(brief, NotLinearizable)
    assert isinstance(by_general_search, NotLinearizable)
    sizes, search = [], general.search_key

    def counted(part: list[Operation], *rest: object) -> object:
        sizes.append(len(part))
        return search(part, *rest)

    monkeypatch.setattr(general, "search_key", counted)
    assert cut_down(history, brief, model) == by_general_search
    assert 0 < max(sizes) < len(history)  # only the candidates of the shrinker


@needs_columns
def test_ambiguous_input_is_rejected_before_a_violation_is_shrunk(
    monkeypatch: pytest.MonkeyPatch,
) -> None:
    monkeypatch.setattr(explanation, "shrink", lambda *_: pytest.fail("it was shrunk"))
    for nothing in ("NOT_FOUND", -1):
        with pytest.raises(OperationError, match="Record a missing value as null"):
            check(in_turn(("write", 1, None), ("read", None, nothing)), REGISTER)


def test_an_invalid_order_never_becomes_a_verdict(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(plan, "plan_of", lambda _: Plan(per_key=("register-zones",)))
    monkeypatch.setattr(RegisterZones, "decide", lambda *_: Accepted([0, 1, 2]))
    with pytest.raises(AssertionError, match="not a linearization"):
        check(STALE, REGISTER)


def test_the_command_traces_engines_on_stderr(tmp_path: Path) -> None:
    path = tmp_path / "history.jsonl"
    path.write_text('{"process": 1, "f": "write", "value": 1, "call": 0, "return": 1}\n')
    arguments = [str(path), "--model", "register", "--engine", "reference"]
    traced = CliRunner().invoke(command, [*arguments, "--trace-engines"])
    assert "engine per-key: found an order (" in traced.stderr
    assert "per-key" not in traced.stdout
    assert "per-key" not in CliRunner().invoke(command, arguments).stderr

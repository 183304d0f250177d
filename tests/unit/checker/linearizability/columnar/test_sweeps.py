"""Sweeps: what they order by themselves, what they leave to others, and that nothing rests on their hints."""

from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
from msgspec import structs

from benchmarks.built_in_models.grid_histories import OBJECTS, Cell, history_of
from gong import load
from gong.checker import Linearizable, NotLinearizable, cut_down, find_model
from gong.checker.budget import Budget, Meter
from gong.checker.errors import OperationError
from gong.checker.formal import check
from gong.checker.linearizability.columnar import IS_NATIVE, sweeps
from gong.checker.linearizability.witness import validate_order
from gong.checker.verifier.certificate import certify
from gong.checker.verifier.verify import verify
from gong.history import History, Operation, Outcome
from gong.history.columns import Columns, OperationsView
from gong.history.files.columnar import columns_of
from tests.support.checker import native_replay
from tests.support.checker.engines import with_hint
from tests.support.checker.sweeps import swept_order
from tests.support.strategies import operation

pytestmark = pytest.mark.skipif(not IS_NATIVE, reason="no native engine in this build")

QUEUE = find_model("fifo-queue")


def in_turn(*rows: tuple[str, Any, Any]) -> list[Operation]:
    return [
        operation(i, call=2 * i, return_=2 * i + 1, f=f, value=value, output=output)
        for i, (f, value, output) in enumerate(rows)
    ]


def columns(operations: list[Operation]) -> Columns:
    found = columns_of(operations)
    assert found is not None
    return found


@pytest.mark.slow
@pytest.mark.parametrize(
    "cell",
    [
        Cell("cas-register", 20, 10_000, "few", 0.0, "valid"),
        Cell("cas-register", 20, 10_000, "few", 0.02, "valid"),
        Cell("fifo-queue", 100, 10_000, "few", 0.02, "valid"),
        Cell("stack", 20, 10_000, "few", 0.1, "valid"),
        Cell("stack", 20, 10_000, "few", 0.0, "valid"),
        Cell("stack", 5, 10_000, "few", 0.0, "valid"),
        Cell("stack", 5, 10_000, "few", 0.02, "valid"),
        Cell("stack", 5, 10_000, "distinct", 0.02, "valid"),
        Cell("priority-queue", 20, 10_000, "distinct", 0.02, "valid"),
        Cell("kv", 20, 10_000, "distinct", 0.02, "valid"),
        Cell("kv append", 100, 1_000, "few", 0.0, "valid"),
        Cell("counter amounts", 20, 10_000, "distinct", 0.02, "valid"),
        *(Cell("set all", 100, size, "distinct", 0.1, "valid") for size in range(1_500, 1_505)),
    ],
    ids=str,
)
def test_a_sweep_orders_histories_that_mislead_the_search(cell: Cell) -> None:
    history, model = history_of(cell), find_model(cell.model.split()[0])
    order = swept_order(columns(history), model)
    assert order is not None
    assert validate_order(history, model, order) is None


@pytest.mark.parametrize(
    ("name", "how"),
    [
        *((name, "valid") for name in OBJECTS),
        *((name, "anomaly") for name in ("fifo-queue", "stack", "priority-queue", "set add-read")),
    ],
)
def test_only_suspects_become_objects(name: str, how: str, monkeypatch: pytest.MonkeyPatch) -> None:
    found = columns(history_of(Cell(name, 5, 500, "distinct", 0.0, how)))
    made: list[Operation] = []

    def make(**fields: Any) -> Operation:  # noqa: ANN401 - as `Operation`
        made.append(Operation(**fields))
        return made[-1]

    monkeypatch.setattr("gong.history.columns.Operation", make)
    history = History(operations=OperationsView(found), columns=found)
    verdict = check(history, find_model(name.split(maxsplit=1)[0]), shrink=False)
    assert bool(verdict) is (how == "valid")
    assert len(made) < 10
    assert not isinstance(verdict, NotLinearizable) or verdict.counterexample.core


@pytest.mark.parametrize(("suspects", "items"), [([3], [2]), ([0, 4], [1]), ([3], [])])
def test_suspects_that_fail_only_in_isolation_cause_no_false_positive(
    suspects: list[int], items: list[int], monkeypatch: pytest.MonkeyPatch
) -> None:
    history = in_turn(
        ("enqueue", 1, None), ("enqueue", 2, None), ("dequeue", None, None),
        ("dequeue", None, 2), ("dequeue", None, None),
    )  # fmt: skip
    history[2] = structs.replace(history[2], outcome=Outcome.UNKNOWN, return_=None)
    words = list(map(columns(history).word, items))
    wrong = SimpleNamespace(
        order=b"",
        engines={},
        objects=1,
        left=list(range(5)),
        suspects=suspects,
        items=words,
        culprit=None,
    )
    monkeypatch.setattr(sweeps, "sweep", lambda *_: wrong)
    assert check(history, QUEUE)


@pytest.mark.medium
@pytest.mark.parametrize("name", ["counter", "counter amounts"])
def test_a_violation_of_a_counter_is_found_in_a_window(name: str) -> None:
    history = history_of(Cell(name, 5, 1_000, "distinct", 0.0, "anomaly"))
    model = find_model("counter")
    verdict = check(history, model, shrink=False)
    assert isinstance(verdict, NotLinearizable)
    assert verdict.counterexample.window
    assert verdict.counterexample.explanation.startswith("Stale read: the counter went back")
    certificate = certify(history, cut_down(history, verdict, model), model=model.name)
    assert verify(history, certificate, model) is None


def test_a_window_includes_operations_that_timed_out_long_before_it(tmp_path: Path) -> None:
    rows = [
        (0, "write", 1, "info", 1),
        *[(1, "read", "nil", "ok", 0)] * 20,
        (1, "read", "nil", "ok", 1),
    ]
    (tmp_path / "h.edn").write_text(
        "".join(
            f"{{:process {process} :type :{kind} :f :{f} :value {value}}}\n"
            for process, f, asked, end, answer in rows
            for kind, value in (("invoke", asked), (end, answer))
        )
    )
    history = load(tmp_path / "h.edn")
    hint: Any = SimpleNamespace(stuck=list(range(22)), culprit=21, suspects=[])
    model = find_model("register").with_initial(0)
    assert with_hint(history, model, hint, "window") is None
    del hint.stuck[0]
    assert with_hint(history, model, hint, "window") is not None


def test_an_item_that_overtook_leaves_two_values_as_suspects() -> None:
    """The numbers of each value alone add up."""
    items = [number % 5 for number in range(100)]
    taken = [*items[:51], items[52], items[51], *items[53:]]
    history = columns(
        in_turn(*(("enqueue", i, None) for i in items), *(("dequeue", None, i) for i in taken))
    )
    swept = sweeps.sweep_all(history, QUEUE, Meter(Budget()))
    assert swept is not None
    assert sorted(map(history.value, swept.items)) == [1, 2]


def test_keys_after_a_stuck_key_are_swept_and_the_first_stuck_key_is_named() -> None:
    def on(key: str, last: int) -> list[Operation]:
        enqueues = [("enqueue", item, None) for item in range(100)]
        rows = in_turn(*enqueues, ("dequeue", None, last))
        return [structs.replace(row, key=key) for row in rows]

    def in_a_row(*parts: list[Operation]) -> list[Operation]:
        return [
            structs.replace(row, index=at, call=2 * at, return_=2 * at + 1)
            for at, row in enumerate(row for part in parts for row in part)
        ]

    history = in_a_row(on("a", 0), on("b", 1), on("c", 0), on("d", 1))
    swept = sweeps.sweep_all(columns(history), QUEUE, Meter(Budget()))
    assert swept is not None
    assert swept.engines == {"fifo-queue": 2}
    assert {history[index].key for index in swept.left} == {"b", "d"}
    assert {history[index].key for index in swept.stuck} == {"b"}
    verdict = check(history, QUEUE)
    assert isinstance(verdict, NotLinearizable)
    assert verdict.counterexample.key == "b"


def test_lists_that_begin_alike_are_told_apart() -> None:
    """What one has in common with the one before is not read again."""
    elements = [1, 12, "a,", 123, "a,b"]
    rows: list[tuple[str, Any, Any]] = []
    for count, element in enumerate(elements, 1):
        rows += [("add", element, True), ("read", None, elements[:count])]
    lasts = ([1, 12, "a,", 123, "a,b"], [1, 12, "a,", 12, "a,b"], [1, 12, "a,", 123, "a,"], [1, 1])
    model, order = find_model("set"), range(len(rows) + 1)
    for last in lasts:
        history = columns(in_turn(*rows, ("read", None, last)))
        assert (swept_order(history, model) is not None) is (last == elements)
        assert (native_replay.validate_order(history, model, order) is None) is (last == elements)


def test_hundreds_of_lost_pops_empty_a_stack_before_one_return() -> None:
    rows = in_turn(
        *(("push", n % 2, None) for n in range(300)),
        *[("pop", None, None)] * 301,
        ("push", 0, None),
        ("pop", None, 0),
    )
    rows[300:600] = [
        structs.replace(o, outcome=Outcome.UNKNOWN, return_=None) for o in rows[300:600]
    ]
    assert swept_order(columns(rows), find_model("stack")) is not None


def test_zones_refute_a_stale_read_of_what_a_cas_made_of_a_deleted_key() -> None:
    history = in_turn(
        ("delete", None, None), ("cas", [None, 1], True), ("put", 2, None), ("get", None, 1)
    )
    verdict = check(history, find_model("kv"), shrink=False)
    assert not verdict
    assert verdict.statistics.engines == {"zones": 1}


@pytest.mark.slow
@pytest.mark.parametrize(
    "cell",
    [
        Cell("fifo-queue", 100, 10_000, "few", 0.0, "anomaly"),
        Cell("kv append", 20, 10_000, "few", 0.02, "altered"),
    ],
    ids=str,
)
def test_a_large_core_of_equal_operations_is_verified(cell: Cell) -> None:
    history, model = history_of(cell), find_model(cell.model.split()[0])
    verdict = check(history, model)
    assert not verdict
    assert verify(history, certify(history, verdict, model=model.name), model) is None


def test_keys_that_are_swept_and_keys_that_are_left_have_one_order() -> None:
    """No sweep takes a counter that goes both up and down."""
    rows = in_turn(
        ("add", 1, None), ("add", 2, None), ("add", 1, None), ("add", -1, None),
        ("read", None, 2), ("read", None, 1),
    )  # fmt: skip
    history = [structs.replace(each, key=each.index % 2) for each in rows]
    verdict = check(history, find_model("counter"))
    assert isinstance(verdict, Linearizable)
    assert list(verdict.witness.order) == list(range(6))
    assert verdict.statistics.engines == {"counter": 1, "native": 1}


@pytest.mark.parametrize(("name", "f"), [("set", "add"), ("append-list", "append")])
def test_strings_in_lists_are_read_with_their_quotes_and_commas(name: str, f: str) -> None:
    elements = ['a","b', "\\", "", "ü\n", -7, "-7"]
    adds = [(f, element, True) for element in elements]

    def is_ordered(seen: list[Any]) -> bool:
        history = columns(in_turn(*adds, ("read", None, seen)))
        return swept_order(history, find_model(name)) is not None

    assert is_ordered(elements)
    for other in (-7, "7", 2**62 - 7, ["-7"], None):
        assert not is_ordered([*elements[:-1], other])
    assert not is_ordered([*elements[:-2], 2**62 - 7, "-7"])


@pytest.mark.parametrize(
    ("name", "row"),
    [
        ("fifo-queue", ("enqueue", None, None)),
        ("fifo-queue", ("enqueue", 1, False)),
        ("fifo-queue", ("enqueue", 1, "timeout")),
        ("fifo-queue", ("push", 1, None)),
        ("priority-queue", ("insert", "high", None)),
        ("set", ("add", 1, 0)),
        ("set", ("contains", 1, None)),
        ("set", ("read", None, None)),
        ("mutex", ("acquire", None, 0)),
        ("counter", ("add", "1", None)),
        ("append-list", ("append", 1, False)),
        ("kv", ("append", 1, None)),
    ],
)
def test_operations_that_the_model_rejects_are_not_swept(
    name: str, row: tuple[str, Any, Any]
) -> None:
    with pytest.raises(OperationError):
        check(in_turn(row), find_model(name))

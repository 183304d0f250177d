"""The final reads miss an acknowledged write only if no order of the writes explains its absence."""

import json
from random import Random

import pytest

from gong.checker.follow_up.final_state import missing_writes
from gong.history import Operation, Outcome
from tests.support.command_line import caller


def history(*rows):
    """Each row has a process, the steps of its transaction, and perhaps a node or an outcome."""
    return [
        Operation(
            index=index,
            process=process,
            f="txn",
            value=steps,
            output=steps,
            outcome=Outcome.UNKNOWN if more == ["info"] else Outcome.OK,
            call=2 * index,
            return_=None if more == ["info"] else 2 * index + 1,
            call_time=index,
            node=more[0] if more else None,
        )
        for index, (process, steps, *more) in enumerate(rows)
    ]


@pytest.mark.parametrize(
    ("writes", "final", "lost"),
    [
        ([(1, [["append", 0, 1]]), (2, [["append", 0, 2]])], [1], [2]),
        ([(1, [["append", 0, 1]]), (2, [["append", 0, 2]], "info")], [1], []),
        ([(1, [["append", 0, 1]])], None, [1]),
        ([(1, [["w", 0, 1]])], None, [1]),
        ([(1, [["insert", 0, 1]]), (2, [["delete", 0]], "info")], None, []),
        ([(1, [["w", 0, 1]]), (2, [["w", 0, 2]])], 1, []),  # the last writer need not win
        ([(1, [["w", 0, 1]]), (1, [["w", 0, 2]])], 1, [2]),
        ([(1, [["w", 0, 1]]), (2, [["r", 0, 1], ["w", 0, 2]])], 1, [2]),
        ([(1, [["w", 0, 1]]), (1, [["w", 0, 2]]), (2, [["w", 0, 1]])], 1, []),
    ],
)
def test_a_write_is_missing_only_if_nothing_can_have_replaced_it(writes, final, lost):
    operations = history(*writes, (9, [["r", 0, final]]))
    assert [each.write.value for each in missing_writes(operations, operations[-1:])] == lost


@pytest.mark.parametrize(("last", "are_gone"), [([], [True]), ([1], [False])])
def test_a_write_is_gone_only_if_the_last_read_of_each_node_misses_it(last, are_gone):
    reads = [(9, [["r", 0, found]], node) for node, found in (("a", []), ("b", []), ("a", last))]
    operations = history((1, [["append", 0, 1]]), *reads)
    assert [each.is_gone for each in missing_writes(operations, operations[1:])] == are_gone


@pytest.mark.medium
@pytest.mark.parametrize("seed", range(30))
def test_a_store_in_which_the_highest_lamport_timestamp_wins_loses_nothing(seed):
    random, rows = Random(seed), []
    replicas = [(0, 0, None)] * 3
    for value in range(1, 12):
        own, other = random.randrange(3), random.randrange(3)
        if random.random() < 0.3:
            replicas[own] = max(replicas[own], replicas[other])
        rows.append((own, [["r", 0, replicas[own][2]], ["w", 0, value]][random.randrange(2) :]))
        replicas[own] = (replicas[own][0] + 1, own, value)
    operations = history(*rows, (9, [["r", 0, max(replicas)[2]]]))
    assert not missing_writes(operations, operations[-1:])


@pytest.mark.parametrize("later_s", [0.001, 60])
@pytest.mark.parametrize("model", ["txn-list-append", "kv"])
def test_a_last_read_may_miss_a_write_only_soon_afterwards(tmp_path, capsys, model, later_s):
    requests = [("txn", [["append", 0, 1]]), ("txn", [["r", 0, [1]]]), ("txn", [["r", 0, None]])]
    extra, level = {}, "serializable"
    if model == "kv":
        requests = [("put", "a"), ("get", "a"), ("get", None)]
        extra, level = {"key": "k"}, "sequential"
    events = [
        {"type": kind, "process": process, "f": f, "value": value, **extra}
        | {"time": int(1e9 * later_s * process) + (kind == "ok")}
        for process, (f, value) in enumerate(requests)
        for kind in ("invoke", "ok")
    ]
    (file := tmp_path / "history.jsonl").write_text("".join(f"{json.dumps(e)}\n" for e in events))
    done = caller(capsys)("check", file, "--model", model, "--consistency", level)
    assert (done.code, "data may have been lost" in done.out) == (
        (2, True) if later_s > 1 else (0, False)
    )

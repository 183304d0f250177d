"""The beginning of a history shows the certain bugs of a workload, and trying it has no effect."""

from textwrap import indent

import pytest

import gong
from gong.harness.run.phases.rehearsal import bugs_in
from gong.history import Operation, Outcome

SOURCE = """\
import gong, os
from collections import Counter

CALLS, LIMIT = [], 1

def later():
    global total
    total = 1

def served(history):
    return [each for each in history.operations if each.outcome is gong.Outcome.OK]

def part(history):
{body}
"""


def history():
    """Return two tickets, and an operation that is in flight."""
    ends = [(Outcome.OK, 1, 1), (Outcome.OK, 2, 3), (Outcome.UNKNOWN, None, None)]
    return gong.History(
        operations=[
            Operation(
                index=n,
                process=n,
                f="take",
                output=output,
                outcome=outcome,
                call=2 * n,
                return_=end,
                call_time=2 * n,
                return_time=end,
            )
            for n, (outcome, output, end) in enumerate(ends)
        ]
    )


def bugs(**parts):
    workload = gong.Workload(lambda _: gong.Request("take"), **parts)
    return [*bugs_in(workload, history(), {"take", "total"}, ("red",))]


@pytest.fixture
def module(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def module_with(body):
        (path := tmp_path / "tickets.py").write_text(SOURCE.format(body=indent(body, "    ")))
        exec(compile(path.read_text(), path, "exec"), names := {"__name__": "tickets"})
        return names

    return module_with


@pytest.mark.parametrize(
    ("body", "error"),
    [
        ("return not histroy", "NameError"),
        ("return not history.ops", "AttributeError"),
        ("return gong.Outcome.Ok", "AttributeError"),
        ("return gong.Outcomes", "AttributeError"),
        ("print(Counter(each.outptu for each in served(history)))", "AttributeError"),
        ("assert lenn(served(history)) > LIMIT", "NameError"),
        ("for each in history.operations: each.output['ticket']", "TypeError"),
        ("return all({1: 1}[each.output] for each in history.operations)", "KeyError"),
    ],
)
def test_a_certain_bug_of_an_invariant_is_named_with_its_line(module, body, error):
    [bug] = bugs(invariants=module(body)["part"])
    assert bug.startswith(f"the invariant part raised {error}")
    assert bug.endswith("(tickets.py, line 14)")


@pytest.mark.parametrize(
    "body",
    [
        "[each for each in history.operations if each.f == 'total'][-1]",
        "next(each for each in history.operations if each.f == 'total')",
        "history.operations[5]",
        "history.annotations[0]",
        "for each in history.operations: each.output + 1",
        "for each in history.operations.copy()[:5]: 1 / 0",
        "final = None\nfor each in history.operations: pass\nfinal.output",
        "for each in history.operations:\n    if each.f == 'total': final = each\nfinal",
        "if not history: final = 1\nlen(history.operations)\n(lambda: final)()",
        "assert False",
        "total + 1",
        "CALLS[0]",
        "CALLS.append(1)",
        "global LIMIT\nLIMIT += 1",
        "print('checked')",
        "open('written', 'w')",
        "os.mkdir('written')",
        "import os\nos.mkdir('written')",
        "class Local: pass",
        "try: os.getcwd()\nexcept: typo",
        "while True: pass",
    ],
)
def test_an_invariant_that_needs_the_end_or_has_effects_is_left_alone(
    module, capsys, tmp_path, body
):
    names = module(body)
    assert bugs(invariants=names["part"]) == []
    assert (names["CALLS"], names["LIMIT"], capsys.readouterr().out) == ([], 1, "")
    assert not (tmp_path / "written").exists()


@pytest.mark.parametrize(
    ("body", "found"),
    [
        ("return [gong.Request('total', key=key) for key in history]", ""),
        ("return gong.Request('total', key=history[1])", ""),
        ("return gong.Request('totl')", "the load requested 'totl'"),
        ("return [gong.Request('total', key=key) for key in kyes]", "the function for the final"),
    ],
)
def test_a_function_for_the_final_reads_gets_the_keys_so_far(module, body, found):
    said = "".join(bugs(model="counter", final=module(body)["part"]))
    assert said.startswith(found) if found else not said

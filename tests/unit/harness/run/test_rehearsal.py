"""The beginning of a history shows the certain bugs of a workload, and trying it has no effect."""

import json
from textwrap import indent

import pytest

import gong
from gong.harness.run.early_mistakes import forked
from gong.harness.run.phases.rehearsal import parts_of, rehearse
from gong.history import Operation, Outcome

pytestmark = pytest.mark.medium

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


IN_TURN = [(0, 1, 1), (2, 3, 2), (4, None, None)]
"""The call, the return and the ticket of each operation. The last one is in flight."""


def history(tickets):
    return gong.History(
        operations=[
            Operation(
                index=n,
                process=n,
                f="take",
                output=output,
                key="red",
                outcome=Outcome.UNKNOWN if end is None else Outcome.OK,
                call=call,
                return_=end,
                call_time=call,
                return_time=end,
            )
            for n, (call, end, output) in enumerate(tickets)
        ]
    )


def bugs(tickets=IN_TURN, *, is_linearizable=True, **parts):
    workload = gong.Workload(lambda _: gong.Request("take"), **parts)
    found = rehearse(parts_of(workload, is_linearizable=is_linearizable), history(tickets))
    with forked(found) as reports, open(reports, closefd=False) as lines:
        return [*map(json.loads, lines)]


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
        ("[e.output[0] for e in history.operations if e.outcome is gong.Outcome.OK]", "TypeError"),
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
        "try: os.listdir()\nexcept: typo",
        "import time\nif time.time(): 1 / 0",
        "if CALLS == []: 1 / 0",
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
        ("return [gong.Request(key) for key in history]", "[['red', None]]"),
        ("return gong.Request('total', key=history[1])", "[]"),
        ("return gong.Request('total' if CALLS else 'none')", "[]"),
        ("return [gong.Request('total', key=key) for key in kyes]", '["the function for the final'),
    ],
)
def test_a_function_for_the_final_reads_gets_the_keys_so_far(module, body, found):
    assert str(bugs(model="counter", final=module(body)["part"])).startswith(found)


def model(module, step):
    body = "class Tickets(gong.Model):\n    name, initial = 'tickets', 0\n{}\nreturn Tickets()"
    method = indent(f"def step(self, state, action):\n{indent(step, '    ')}", "    ")
    return module(body.format(method))["part"](None)


NEXT = "return state + 1 if action.output == state + 1 else "
CONCURRENT = [(0, 3, 2), (1, 4, 1), (5, None, None)]


@pytest.mark.parametrize(
    ("step", "words"),
    [
        ("return stat + 1", "raised NameError"),
        ("return action.outptu", "raised AttributeError"),
        (f"{NEXT}gong.ILEGAL", "raised AttributeError"),
        ("return state + self.stride", "raised AttributeError"),
        ("return state[0]", "raised TypeError"),
        ("return {0: 1}[state]", "raised KeyError"),
        ("return action.output > state", "returned True for take"),
        (f"{NEXT}[].pop()", None),  # another order avoids it
        ("return CALLS[0]", None),  # the adapter may fill the list
        ("return total", None),
        ("return int(os.environ['TICKET'])", None),
        ("return len(open('tickets').read())", None),
    ],
)
def test_only_a_certain_bug_of_a_model_is_reported(module, step, words):
    found = bugs(CONCURRENT, model=model(module, step))
    assert found[0].startswith(f"the model tickets {words}") if words else not found


def test_a_model_is_not_blamed_if_a_request_in_flight_or_a_weaker_guarantee_may_avoid_its_error(
    module,
):
    strict = model(module, f"{NEXT}[].pop()")
    assert not bugs([(0, None, None), (1, 2, 2)], model=strict)
    assert not bugs([(0, 1, 2), (2, 3, 1)], model=strict, is_linearizable=False)
    assert bugs([(0, 1, 2), (2, 3, 1)], model=strict)


def test_a_class_is_tried_as_a_model(module):
    kind = module("class Tickets:\n    def take(self): return self.last\nreturn Tickets")["part"]
    [bug] = bugs(model=kind(None))
    assert bug.startswith("the model Tickets raised AttributeError")

"""The model decides whether pairs are keys with values, or the arguments of its operations."""

import json
import pickle  # noqa: TID251 - users send operations to other processes
from copy import deepcopy
from dataclasses import replace

import pytest
from msgspec import structs

import gong
from gong.checker import OperationError
from gong.checker.formal import check
from gong.history.formats.saving import save
from tests.support.command_line import caller


class Tickets:
    def __init__(self):
        self.customers = []

    def draw(self, customer, phone=None):
        self.customers.append((customer, phone))
        return len(self.customers)


class CountedTickets(gong.Model):
    name, initial = "tickets", 0

    def step(self, state, action):
        return state + 1 if action.output in (state + 1, gong.UNKNOWN) else gong.ILLEGAL


class Table:
    def __init__(self):
        self.rows = {}

    def put(self, name, value):
        self.rows[name] = value

    def get(self, name, default=None):
        return self.rows.get(name, default)


class Register:
    value = None

    def write(self, value):
        self.value = value

    def read(self):
        return self.value


class IgnoringRegister(Register):
    def read(self, _):
        return self.value


class StepRegister(gong.Model):
    name = "register"

    def step(self, state, action):
        if action.f == "write":
            return action.value
        return state if action.output in (state, gong.UNKNOWN) else gong.ILLEGAL


class OneOwnerEach(gong.Model):
    """It takes the pairs apart itself, because no two names may have the same owner."""

    name, initial = "owners", frozenset()

    def step(self, state, action):
        name, owner = action.value
        if action.f == "write":
            return gong.ILLEGAL if owner in dict(state).values() else state | {(name, owner)}
        return state if action.output == [name, dict(state).get(name)] else gong.ILLEGAL


class Sum:
    total = 10

    def add(self, amount):
        self.total += amount
        return self.total


def saved(path, *rows):
    records = (
        {"process": 1, "f": f, "value": value, "output": output, "call": 2 * n, "return": 2 * n + 1}
        for n, (f, value, output) in enumerate(rows)
    )
    path.write_text("".join(f"{json.dumps(record)}\n" for record in records))
    return path


def passes(tmp_path, model, *rows, **reading):
    history = gong.load(saved(tmp_path / "h.jsonl", *rows), **reading)
    verdict = check(history, gong.model_of(model))
    assert not isinstance(verdict, gong.Undecided)
    return bool(verdict)


@pytest.mark.parametrize("second", [1, 2])
def test_a_null_argument_does_not_make_the_other_a_key(tmp_path, second):
    rows = ("draw", ["Ann", "555"], 1), ("draw", ["Bob", None], second)
    assert passes(tmp_path, Tickets, *rows) == (second == 2)
    assert passes(tmp_path, Tickets, *rows, keyed=True) == (second == 1)


@pytest.mark.medium
@pytest.mark.parametrize("f", ["draw", "get"])
@pytest.mark.parametrize("second", [1, 2])
def test_readings_that_both_fit_and_disagree_need_a_declaration(tmp_path, f, second):
    rows = (f, ["Ann", None], 1), (f, ["Bob", None], second)
    history = gong.load(saved(tmp_path / "h.jsonl", *rows))
    for given in (history, history.operations):
        verdict = check(given, CountedTickets())
        assert (verdict.doubt, "--no-keyed" in verdict.reason) == ("unclear keys", True)
    assert passes(tmp_path, CountedTickets, *rows, keyed=False) == (second == 2)
    assert passes(tmp_path, CountedTickets, *rows, keyed=True) == (second == 1)


@pytest.mark.parametrize("second", [2, 3])
def test_readings_that_both_fit_and_agree_need_no_declaration(tmp_path, second):
    rows = ("draw", ["Ann", None], 1), ("draw", ["Ann", None], second)
    assert passes(tmp_path, CountedTickets, *rows) == (second == 2)


class Numbers:
    last = 0

    def get(self, customer=None, phone=None):
        self.last += 1
        return self.last


@pytest.mark.parametrize("second", [1, 2])
def test_the_model_decides_for_bare_operations_and_for_copies_of_the_file(tmp_path, capsys, second):
    file = saved(tmp_path / "h.jsonl", ("get", ["Ann", None], 1), ("get", ["Bob", None], second))
    assert caller(capsys)("convert", file, tmp_path / "converted.jsonl").code == 0
    save(tmp_path / "saved.jsonl", gong.load(file))
    copies = [gong.load(tmp_path / name) for name in ("converted.jsonl", "saved.jsonl")]
    for given in (gong.load(file).operations, gong.load([file]).operations, *copies):
        assert bool(check(given, gong.model_of(Numbers))) == (second == 2)


@pytest.mark.medium
@pytest.mark.parametrize("second", [1, 2])
@pytest.mark.parametrize("amount", [1, 10**30], ids=["native columns", "Python objects"])
def test_the_model_decides_for_copies_and_selections_of_the_operations(tmp_path, second, amount):
    rows = ("draw", ["Ann", None], 1), ("draw", ["Bob", None], second), ("draw", ["Cy", amount], 3)
    history = gong.load(saved(tmp_path / "h.jsonl", *rows))
    assert history.columns is None or amount == 1  # without native parts, there are never columns
    operations = history.operations
    selected = replace(history, operations=operations[:2], columns=None)
    copies = list(operations), operations[:2], iter(operations), deepcopy(list(operations))
    for given in (*copies, selected):
        assert bool(check(given, gong.model_of(Tickets))) == (second == 2)


def test_operations_whose_keys_are_in_doubt_equal_those_with_declared_keys(tmp_path):
    file = saved(tmp_path / "h.jsonl", ("draw", ["Ann", None], 1))
    (doubted,), (declared,) = gong.load(file).operations, gong.load(file, keyed=True).operations
    assert doubted == declared
    assert declared == doubted
    assert (doubted != declared, declared != doubted) == (False, False)
    assert (hash(doubted), repr(doubted)) == (hash(declared), repr(declared))


def test_a_selection_of_keyed_operations_stays_keyed(tmp_path):
    rows = ("write", ["x", 5], None), ("read", ["x", None], 5), ("read", ["x", None], 6)
    history = gong.load(saved(tmp_path / "h.jsonl", *rows))
    selected = replace(history, operations=history.operations[:2], columns=None)
    assert check(selected, StepRegister())


@pytest.mark.parametrize("found", [5, 6])
def test_a_method_named_like_a_read_may_have_two_parameters(tmp_path, found):
    rows = ("put", ["x", 5], None), ("put", ["y", 6], None), ("get", ["x", None], found)
    assert passes(tmp_path, Table, *rows) == (found == 5)


@pytest.mark.medium
@pytest.mark.parametrize("model", [Register, IgnoringRegister, StepRegister])
@pytest.mark.parametrize("repeats_key", [True, False])
@pytest.mark.parametrize("found", [5, 6])
def test_keyed_values_are_split_for_a_model_of_one_key(tmp_path, model, repeats_key, found):
    results = [["y", 6], ["x", found]] if repeats_key else [6, found]
    rows = [("write", ["x", 5], None), ("write", ["y", 6], None)]
    rows += [("read", ["y", None], results[0]), ("read", ["x", None], results[1])]
    assert passes(tmp_path, model, *rows) == (found == 5)


@pytest.mark.parametrize("owner", [5, 6])
def test_a_step_that_takes_the_pairs_apart_gets_them_whole(tmp_path, owner):
    rows = ("write", ["x", 5], None), ("write", ["y", owner], None), ("read", ["x", None], ["x", 5])
    assert passes(tmp_path, OneOwnerEach, *rows) == (owner == 6)


def as_jepsen(path, *rows):
    path.write_text(
        "".join(
            f"{{:process 0 :type :{kind} :f :{f} :value {value}}}\n"
            for f, asked, told in rows
            for kind, value in (("invoke", asked), ("ok", told))
        )
    )
    return path


COPIES = {
    "list": list,
    "iterator": iter,
    "history": lambda operations: gong.History(operations=list(operations)),
    "slice": lambda operations: operations[:3],
    "pickle": lambda operations: pickle.loads(pickle.dumps(list(operations))),
    "renumbered": lambda operations: [
        structs.replace(one, index=n) for n, one in enumerate(operations[1:])
    ],
}


@pytest.mark.medium
@pytest.mark.parametrize("copied", COPIES.values(), ids=list(COPIES))
@pytest.mark.parametrize("found", ["5", "nil"])
def test_a_copy_has_the_whole_values_even_if_the_results_repeat_the_keys(tmp_path, copied, found):
    rows = ("write", "[2 6]", "[2 6]"), ("write", "[1 5]", "[1 5]")
    file = as_jepsen(tmp_path / "h.edn", *rows, ("read", "[1 nil]", f"[1 {found}]"))
    verdict = check(copied(gong.load(file).operations), OneOwnerEach())
    assert type(verdict) is (gong.Linearizable if found == "5" else gong.NotLinearizable)


@pytest.mark.parametrize("large", [1, 10**30], ids=["native columns", "Python objects"])
def test_the_other_reading_of_a_copy_is_the_file_without_keys(tmp_path, large):
    rows = [("write", f"[1 {large}]", f"[1 {large}]"), ("read", "[2 nil]", "[2 nil]")]
    rows += [("cas", "[1 [5 6]]", "[1 [5 6]]"), ("read", "[1 nil]", "[1 6]")]
    rows += [("cas", "[1 6 7]", "[1 6 7]")] if large > 1 else []
    file = as_jepsen(tmp_path / "h.edn", *rows)
    history, expected = gong.load(file), list(gong.load(file, keyed=False).operations)
    assert list(history.other_reading.operations) == expected
    for name in ("list", "slice", "pickle"):
        copy = gong.History(operations=COPIES[name](history.operations))
        assert copy.other_reading.operations == COPIES[name](expected)


def test_a_change_of_a_copy_applies_to_both_readings(tmp_path):
    rows = ("write", "[1 5]", "[1 5]"), ("read", "[2 nil]", "[2 nil]"), ("read", "[1 nil]", "[1 5]")
    write, absent, read = gong.load(as_jepsen(tmp_path / "h.edn", *rows)).operations

    def whole(*operations):
        return gong.History(operations=operations).other_reading.operations

    changed = whole(structs.replace(write, value=6), absent, structs.replace(read, key=3, output=7))
    assert [(one.key, one.value) for one in changed] == [
        (None, [1, 6]), (None, [2, None]), (None, [3, None]),
    ]  # fmt: skip
    assert [one.output for one in changed[1:]] == [[2, None], [3, 7]]
    assert changed[1].return_ < changed[2].call
    later = structs.replace(read, call=100, return_=101)
    assert [(one.call, one.return_) for one in whole(write, absent, later)] == [
        (one.call, one.return_) for one in (write, absent, later)
    ]


def test_a_built_in_model_takes_only_the_split(tmp_path):
    rows = ("acquire", ["x", None], None), ("acquire", ["y", None], None)
    history = gong.load(saved(tmp_path / "h.jsonl", *rows))
    assert check(history, gong.find_model("mutex"))
    assert check(list(history.operations), gong.find_model("mutex"))


@pytest.mark.slow
def test_a_certificate_is_verified_in_the_reading_that_was_checked(tmp_path, capsys):
    file = saved(tmp_path / "h.jsonl", ("put", ["x", 5], None), ("get", ["x", None], 6))
    model, proof, run = f"{__name__}:Table", tmp_path / "proof.json", caller(capsys)
    code, _, err = run("check", file, "--model", model, "--certificate", proof)
    assert (code, "keyed" in err) == (1, False)
    assert run("verify", file, proof, "--model", model).code == 0


def test_the_result_of_a_method_is_not_taken_for_the_value_that_it_wrote(tmp_path):
    path = tmp_path / "h.edn"
    path.write_text(
        "{:process 0 :type :invoke :f :add :value 1}\n{:process 0 :type :ok :f :add :value 11}\n"
    )
    with pytest.raises(OperationError, match=r"Sum\.add returns a result"):
        check(gong.load(path), gong.model_of(Sum))


def test_a_read_of_nil_is_unknown_in_whichever_reading_is_chosen(tmp_path):
    rows = ("write", "[1 5]", "[1 5]"), ("sync", "[1 nil]", "true"), ("read", "[1 nil]", "[1 nil]")
    history = gong.load(as_jepsen(tmp_path / "h.edn", *rows))
    assert [one.outcome.value for one in history.operations] == ["ok", "ok", "info"]
    assert [one.outcome.value for one in history.other_reading.operations] == ["ok", "ok", "ok"]


KEYED_WITHOUT_BLANK_READS = {
    "offset-log": [("append", "a", 0), ("read", 0, ["a"])],
    "set": [("add", 1, True), ("contains", 1, True)],
    "register": [("write", 1, None)],
}


@pytest.mark.medium
@pytest.mark.parametrize("model", KEYED_WITHOUT_BLANK_READS)
def test_a_history_keeps_its_keys_in_edn_although_no_read_would_show_them(tmp_path, capsys, model):
    rows = [(key, *row) for row in KEYED_WITHOUT_BLANK_READS[model] for key in "xy"]
    records = (
        {"process": 1, "f": f, "key": key, "value": value, "output": output, "call": n, "return": n}
        for n, (key, f, value, output) in enumerate(rows)
    )
    (file := tmp_path / "h.jsonl").write_text("".join(f"{json.dumps(r)}\n" for r in records))
    edn = tmp_path / "h.edn"
    assert caller(capsys)("convert", file, edn).code == 0
    for keyed in (None, True):
        history = gong.load(edn, keyed=keyed)
        assert [(o.key, o.f, o.value) for o in history.operations] == [row[:3] for row in rows]
        assert check(history, model)


def test_an_error_about_pairs_that_may_hold_keys_says_how_to_split_them(tmp_path):
    rows = ("append", ["x", "a"], ["x", 0]), ("append", ["y", "b"], ["y", 0])
    file = saved(tmp_path / "h.jsonl", *rows)
    with pytest.raises(OperationError, match=r"must return its offset.*pass --keyed"):
        check(gong.load(file), "offset-log")
    assert check(gong.load(file, keyed=True), "offset-log")
    with pytest.raises(OperationError, match=r'not "zero"$'):
        check(gong.load(saved(file, ("append", ["x", "a"], "zero"))), "offset-log")

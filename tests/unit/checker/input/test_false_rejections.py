"""A mistake in a `step` model is named, and a correct model's violation is still reported."""

import itertools
import json
import linecache
import random

import pytest

import gong
from gong.checker import ModelError
from gong.checker.formal import check
from gong.checker.model import several
from tests.support.strategies import operation


def model_from(initial, body, *, has_source=True):
    lines = "".join(f"        {line}\n" for line in body)
    source = (
        "from gong import ILLEGAL, UNKNOWN, Model\n"
        f"class Mine(Model):\n    name, initial = 'mine', {initial}\n"
        f"    def step(self, s, a):\n        f, v, out = a.f, a.value, a.output\n{lines}"
    )
    file = f"<model {abs(hash((source, has_source)))}>"
    if has_source:
        linecache.cache[file] = (len(source), None, source.splitlines(keepends=True), file)
    names = {"__name__": "mine"}
    exec(compile(source, file, "exec"), names)
    return names["Mine"]()


def in_turn(*rows):
    """Each row is a name, an argument and a result, which arrive as JSON."""
    history = []
    for n, (f, sent, received) in enumerate(rows):
        is_unknown = received is gong.UNKNOWN
        value, output = json.loads(json.dumps([sent, None if is_unknown else received]))
        end = None if is_unknown else 2 * n + 1
        history.append(operation(n, f, value, output, call=2 * n, return_=end))
    return history


# An update: the initial state, the result, the next state and the argument of the n-th call.
UPDATES = {
    "next id": ("0", "s + 1", "s + 1", lambda _: None),
    "add and get": ("0", "s + v", "s + v", lambda n: n + 3),
    "swap": ("0", "s", "v", lambda n: n + 1),
    "append": ("()", "len(s)", "(*s, v)", lambda n: f"e{n}"),
    "insert": ("()", "v not in s", "s if v in s else (*s, v)", lambda n: n),
    "acknowledge": ("''", "'ok'", "s + v", lambda n: f"{n},"),
    "pop": ("tuple(range(50))", "s[0]", "s[1:]", lambda _: None),
}
FORGETFUL = (
    "return {after} if out == ({result}) else ILLEGAL",
    "return {after} if ({result}) == out else ILLEGAL",
    "return ILLEGAL if out not in [{result}] else ({after})",
    "return s if out is UNKNOWN else ({after}) if out == ({result}) else ILLEGAL",
)
CAREFUL = "return ({after}) if out in ({result}, UNKNOWN) else ILLEGAL"
READ = "if f == 'read': return s if out in (repr(s), UNKNOWN) else ILLEGAL"


def served(name, length, unknown):
    initial, result, after, argument = UPDATES[name]
    state, rows = eval(initial), []
    for n in range(length):
        names = {"s": state, "v": argument(n)}
        output, state = eval(f"({result}), ({after})", names)
        rows.append(("update", names["v"], gong.UNKNOWN if n == unknown else output))
    return [*rows, ("read", None, repr(state))]


@pytest.mark.medium
@pytest.mark.parametrize("style", FORGETFUL)
@pytest.mark.parametrize("name", UPDATES)
def test_a_step_that_forgets_unknown_outcomes_is_named(name, style):
    initial, result, after, _ = UPDATES[name]
    careful = model_from(initial, [READ, CAREFUL.format(result=result, after=after)])
    forgetful = model_from(initial, [READ, style.format(result=result, after=after)])
    for length in (1, 2, 6):
        rows = served(name, length, length - 1)
        assert check(in_turn(*rows), careful)
        with pytest.raises(ModelError, match=r"forgets gong\.UNKNOWN: update"):
            check(in_turn(*rows), forgetful)
        assert not check(in_turn(*rows, ("read", None, "wrong")), careful)


def test_an_update_whose_effect_is_among_several_states_already_is_not_forgotten():
    class Doubtful(gong.Model):
        name, initial, nondeterministic = "doubtful", 0, True

        def step(self, state, action):
            is_unknown = action.output is gong.UNKNOWN
            if action.f == "set":
                return several([state, action.value]) if is_unknown else action.value
            return state if is_unknown or action.output == state else gong.ILLEGAL

    rows = [("set", 1, gong.UNKNOWN), ("set", 1, gong.UNKNOWN), ("read", None, 2)]
    assert isinstance(check(in_turn(*rows), Doubtful()), gong.NotLinearizable)


def test_a_step_that_stores_the_marker_is_named():
    body = [READ, "return out if out is UNKNOWN or out == s + 1 else ILLEGAL"]
    with pytest.raises(ModelError, match="stores the marker"):
        check(in_turn(*served("next id", 3, 2)), model_from("0", body))


@pytest.mark.slow
def test_a_forgotten_unknown_outcome_is_named_late_in_a_long_history():
    model = model_from("0", [READ, FORGETFUL[0].format(result="s + v", after="s + v")])
    with pytest.raises(ModelError, match="forgets"):
        check(in_turn(*served("add and get", 900, 800)), model)


def test_a_model_may_learn_nothing_from_an_unknown_outcome():
    rising = model_from("0", ["return s if out is UNKNOWN else out if out > s else ILLEGAL"])
    rows = [("next", None, 5), ("next", None, gong.UNKNOWN), ("next", None, 4)]
    assert not check(in_turn(*rows), rising)


@pytest.mark.parametrize("if_unknown", ["s", "ILLEGAL"])
def test_a_read_without_a_result_need_not_reveal_that_a_cache_has_dropped_its_value(if_unknown):
    body = [
        "if f == 'put': return v",
        f"if out is UNKNOWN: return {if_unknown}",
        "return s if out == s else None if out is None else ILLEGAL",
    ]
    rows = [("put", "a", None), ("put", "b", None), ("get", None, gong.UNKNOWN), ("get", None, "a")]
    assert isinstance(check(in_turn(*rows), model_from("None", body)), gong.NotLinearizable)


@pytest.mark.parametrize("effect", ["v", "s + v"])
def test_an_update_that_may_be_refused_must_still_take_effect_without_a_result(effect):
    model = model_from("0", [READ, f"return {effect} if out is True else s"])
    with pytest.raises(ModelError, match="forgets"):
        check(in_turn(("update", 3, gong.UNKNOWN), ("read", None, "3")), model)


@pytest.mark.parametrize(
    ("result", "found", "expected"), [("len(s)", 1, None), ("list(s)", [40], "lacks the entry 70")]
)
def test_a_state_is_shown_as_the_expected_result_only_if_it_is_one(result, found, expected):
    body = ["if f == 'add': return (*s, v)", f"return s if out in ({result}, UNKNOWN) else ILLEGAL"]
    rows = [("add", 40, None), ("add", 70, None), ("look", None, found)]
    verdict = check(in_turn(*rows), model_from("()", body, has_source=False))
    assert "expects" not in verdict.counterexample.explanation
    assert (expected or "impossible") in verdict.counterexample.explanation


# What a read returns, as the model writes it and in the form of the history, and the words for the mistake.
FORMS = (
    ("s", "list(s)", "a tuple with a list"),
    ("frozenset(s)", "sorted(s)", "a frozenset with a list"),
    ("set(s)", "sorted(s)", "a set with a list"),
    ("list(enumerate(s))", "[[n, e] for n, e in enumerate(s)]", "a tuple with a list"),
    ("{'items': s}", "{'items': list(s)}", "a tuple with a list"),
    ("(len(s), s[-1])", "[len(s), s[-1]]", "a tuple with a list"),
    ("dict(enumerate(s))", "{str(n): e for n, e in enumerate(s)}", "integer keys"),
    ("[{e: 1} for e in s]", "[{str(e): 1} for e in s]", "integer keys"),
    ("sum(s)", "str(sum(s))", "expects 6, but read returned"),
    ("[str(e) for e in s]", "list(s)", "Use the same types"),
)
COMPARISONS = (
    "return s if out in ({}, UNKNOWN) else ILLEGAL",
    "return s if out is UNKNOWN or {} == out else ILLEGAL",
    "return ILLEGAL if out is not UNKNOWN and out != {} else s",
)


@pytest.mark.medium
@pytest.mark.parametrize("has_source", [True, False])
@pytest.mark.parametrize(("own", "recorded", "words"), FORMS)
def test_a_comparison_of_two_forms_of_the_same_data_is_named(own, recorded, words, has_source):
    append = "if f == 'append': return (*s, v)"
    appends = [("append", n, None) for n in (1, 2, 3)]
    right, wrong = (eval(recorded, {"s": s}) for s in ((1, 2, 3), (1, 2)))
    for comparison in COMPARISONS:
        mistaken, correct = (
            model_from("()", [append, comparison.format(form)], has_source=has_source)
            for form in (own, recorded)
        )
        assert check(in_turn(*appends, ("read", None, right)), correct)
        assert not check(in_turn(*appends, ("read", None, wrong)), correct)
        with pytest.raises(ModelError, match=words):
            check(in_turn(*appends, ("read", None, right)), mistaken)


@pytest.mark.parametrize(
    ("read", "words"),
    [
        ("tuple(out) == s", "a tuple with a list"),
        ("all(out.get(k) == e for k, e in s)", "integer keys"),
    ],
)
def test_a_conversion_that_is_incomplete_is_named(read, words):
    model = model_from(
        "()", ["if f == 'put': return (*s, tuple(v))", f"return s if {read} else ILLEGAL"]
    )
    output = {1: "a"} if "get" in read else [[1, "a"]]
    with pytest.raises(ModelError, match=words):
        check(in_turn(("put", [1, "a"], None), ("read", None, output)), model)


def test_integer_arguments_for_the_keys_of_an_object_are_named_but_a_lost_write_is_not():
    body = [
        "if f == 'put': return tuple({**dict(s), **v}.items())",
        "return s if out == dict(s).get(v) else ILLEGAL",
    ]
    with pytest.raises(ModelError, match="confuses integers with strings"):
        check(in_turn(("put", {1: "a"}, None), ("get", 1, "a")), model_from("()", body))
    assert not check(in_turn(("put", {1: "a"}, None), ("get", "1", None)), model_from("()", body))


def test_another_word_for_no_value_is_named_only_if_it_is_a_habit():
    body = ["if f == 'put': return v", "return s if out == s else ILLEGAL"]
    model, rest = model_from("None", body), [("put", "a", None), ("get", None, "a")]
    with pytest.raises(ModelError, match='expects null where get returned ""'):
        check(in_turn(*[("get", None, "")] * 3, *rest), model)
    assert not check(in_turn(("get", None, ""), *rest), model)
    assert not check(in_turn(("put", 0, None), *[("get", None, None)] * 3), model)


# For `lock` and for `unlock`: whether it is legal, and the next state.
LOCKS = {
    "None": (("s is None", "v"), ("s == v", "None")),
    "''": (("s == ''", "v"), ("s == v", "''")),
    "0": (("s == 0", "1"), ("s == 1", "0")),
    "False": (("not s", "True"), ("bool(s)", "False")),
    "()": (("not s", "(v,)"), ("s == (v,)", "()")),
}


@pytest.mark.medium
@pytest.mark.parametrize("pair", ["{0}, {1}", "{1}, {0}", "(True, {1}) if {0} else ILLEGAL"])
@pytest.mark.parametrize("initial", LOCKS)
def test_a_lock_that_returns_porcupines_pair_gets_no_verdict_that_differs(initial, pair):
    lock, unlock = (pair.format(*parts) for parts in LOCKS[initial])
    model = model_from(initial, [f"if f == 'lock': return {lock}", f"return {unlock}"])
    for names in itertools.product(["lock", "unlock"], repeat=3):
        history = in_turn(*((f, "ann", None) for f in ("lock", *names)))
        is_correct = names == ("unlock", "lock", "unlock")
        try:
            outcome = bool(check(history, model))
        except ModelError as why:
            outcome = is_correct if "Porcupine" in str(why) else why
        assert outcome == is_correct, names


@pytest.mark.slow
@pytest.mark.parametrize("name", UPDATES)
def test_a_wrong_result_is_never_taken_for_a_mistake_of_the_model(name):
    initial, result, after, _ = UPDATES[name]
    model, rng = (
        model_from(initial, [READ, CAREFUL.format(result=result, after=after)]),
        random.Random(1),
    )
    for _ in range(30):
        rows = served(name, 6, rng.randrange(1, 6))
        f, value, output = rows[0]
        rows[0] = (
            f,
            value,
            rng.choice([one for one in (None, 0, 7, "", [], False) if one != output]),
        )
        assert not check(in_turn(*rows), model)

"""Verdicts, explanations and certificates under trusted stamps and a deadline."""

from math import inf

import pytest
from msgspec import structs

import gong
from gong.checker import OperationError, UnsupportedError, find_model
from gong.checker.assumptions import Assumptions
from gong.checker.formal import check
from gong.checker.verifier.certificate import certify, sealed
from gong.checker.verifier.verify import verify
from gong.history import History
from tests.support.checker.facts import history_of, operation
from tests.support.checker.model_samples import SAMPLES, saved

REGISTER = find_model("cas-register")


class Tickets:
    def __init__(self):
        self.sold = 0

    def buy(self, count):
        if self.sold + count > 100:
            return False
        self.sold += count
        return True

    @gong.read_only
    def total(self):
        return self.sold


TICKETS = gong.model_of(Tickets)
LATE = history_of(
    operation(0, None, "write", 1),
    operation(5, 6, "read", None, None),
    operation(7, 8, "read", None, 1),
)


def with_unknown_write(read_at):
    return history_of(
        operation(0, 1, "write", 1, stamp=10),
        operation(2, None, "write", 2),
        operation(3, 4, "read", None, 2, stamp=read_at),
        operation(5, 6, "write", 3, stamp=read_at + 1),
    )


def test_a_deadline_convicts_only_if_it_is_declared_and_names_the_later_effect():
    carried = History(operations=LATE, header={"effect_within_s": 2})
    assert check(carried, REGISTER)
    assert check(LATE, REGISTER, effect_within_s=5)
    verdict = check(LATE, REGISTER, effect_within_s=2)
    assert verdict.assumptions == Assumptions(effect_within_s=2)
    text = verdict.counterexample.explanation
    assert "assumes that an operation with an unknown outcome takes effect within 2 s" in text
    assert "a valid order in which step 1 takes effect at least 5 s after its call" in text
    assert gong.checker.cut_down(LATE, verdict, REGISTER) is verdict


def test_the_explanation_says_if_no_later_effect_would_help():
    history = history_of(operation(0, None, "write", 1), operation(5, 6, "read", None, 7))
    text = check(history, REGISTER, effect_within_s=2).counterexample.explanation
    assert "A later effect would not explain the history." in text


def test_a_header_declares_facts_until_an_argument_withdraws_them():
    history = History(operations=LATE, header=Assumptions(effect_within_s=2).header)
    assert not check(history, REGISTER)
    assert check(history, REGISTER, effect_within_s=inf)


def test_an_unknown_update_needs_a_gap():
    assert check(with_unknown_write(11), REGISTER, trust_stamps=True)
    assert check(with_unknown_write(10), REGISTER)
    verdict = check(with_unknown_write(10), REGISTER, trust_stamps=True)
    assert "a valid order that contradicts the stamps" in verdict.counterexample.explanation


@pytest.mark.parametrize(("second_call", "is_valid"), [(0.5, True), (1.5, False)])
def test_only_a_server_with_batches_may_give_an_unknown_update_a_used_position(
    second_call, is_valid
):
    history = history_of(
        operation(0, 1, "buy", 1, True, stamp=1),
        operation(second_call, 2, "buy", 2, True, stamp=1),
        operation(3, None, "buy", 4),
        operation(3, 4, "buy", 8, True, stamp=2),
        operation(5, 6, "total", None, 15, stamp=2),
    )
    assert bool(check(history, TICKETS, trust_stamps=True)) == is_valid


def test_a_refused_update_may_repeat_the_number_of_an_unknown_one():
    history = history_of(
        operation(0, 1, "buy", 1, True, stamp=1),
        operation(2, None, "buy", 99),
        operation(3, 4, "total", None, 100, stamp=2),
        operation(5, 6, "buy", 1, False, stamp=2),
    )
    assert check(history, TICKETS, trust_stamps=True)


def test_a_read_sees_the_update_whose_number_it_has():
    history = history_of(
        operation(0, 3, "write", 1, stamp=5), operation(1, 2, "read", None, None, stamp=5)
    )
    assert check(history, REGISTER)
    assert not check(history, REGISTER, trust_stamps=True)


@pytest.mark.parametrize(("shard", "is_valid"), [(0, False), ("other", True)])
def test_numbers_are_compared_across_keys_but_not_across_shards(shard, is_valid):
    history = history_of(
        operation(0, 1, "write", 1, stamp=9, key="x"),
        operation(2, 3, "write", 1, stamp=(shard, 8), key="y"),
    )
    assert bool(check(history, REGISTER, trust_stamps=True)) == is_valid


def test_a_position_that_is_used_twice_marks_the_lost_write():
    history = history_of(
        *(operation(2 * n, 2 * n + 1, "buy", n, True, stamp=n) for n in (1, 2, 3, 4)),
        operation(10, 11, "buy", 7, True, stamp=3),
    )
    verdict = check(history, TICKETS, trust_stamps=True, effect_within_s=1)
    found = verdict.counterexample
    assert (found.anomaly, found.operations) == ("lost write", (2, 3, 4))
    assert "Step 1 and step 3 have the same position" in found.explanation
    assert found.timeline[0].text.endswith(", stamp [0, 3]).")
    assert (verdict.assumptions, verdict.is_confirmed) == (Assumptions(trust_stamps=True), True)


@pytest.mark.parametrize(
    ("total", "anomaly"), [(31 - 2, "lost write"), (31 + 2, "duplicate write")]
)
def test_the_explanation_shows_the_lost_or_repeated_write(total, anomaly):
    history = history_of(
        *(operation(2 * n, 2 * n + 1, "buy", 2**n, True, stamp=n) for n in range(5)),
        operation(20, 21, "total", None, total, stamp=4),
    )
    found = check(history, TICKETS, trust_stamps=True).counterexample
    assert (found.anomaly, found.operations) == (anomaly, (1, 5))


def test_the_sums_that_a_counter_returns_are_still_checked():
    def verdict(second):
        history = history_of(operation(0, 1, "add", 2, 12, 1), operation(2, 3, "add", 3, second, 2))
        return check(history, find_model("counter"), initial=10, trust_stamps=True).kind

    assert (verdict(15), verdict(13)) == ("linearizable", "undecided")


def test_the_other_engines_take_turns_and_convict_without_an_assumption():
    history = history_of(
        *(operation(0, 1, "enqueue", n) for n in range(30)), operation(2, 3, "dequeue", None, None)
    )
    verdict = check(history, find_model("fifo-queue"), effect_within_s=1)
    assert (verdict.kind, verdict.assumptions) == ("not-linearizable", Assumptions())
    assert verdict.counterexample.core


def test_a_nondeterministic_model_may_be_read_after_an_unknown_update():
    class Coin(gong.Model):
        name, initial, nondeterministic = "coin", "edge", True

        def step(self, state, action):
            if action.f == "toss":
                return gong.checker.several(["heads", "tails"])
            return state if action.output in (state, gong.UNKNOWN) else gong.ILLEGAL

    def looks(second):
        return history_of(
            operation(0, 1, "look", None, "edge", stamp=0),
            operation(2, None, "toss"),
            operation(3, 4, "look", None, "heads", stamp=1),
            operation(5, 6, "look", None, second, stamp=1),
        )

    assert check(looks("heads"), Coin(), trust_stamps=True)
    assert check(looks("tails"), Coin(), trust_stamps=True).is_confirmed


@pytest.mark.slow
def test_stamps_that_are_not_declared_find_an_order_that_a_search_would_not():
    class Chain:
        def __init__(self):
            self.entries = []

        def note(self, entry):
            self.entries.append(entry)

        def digest(self):
            return hash(tuple(self.entries)) % 2**31

    order = [7 * n % 30 for n in range(30)]
    history = history_of(
        *(operation(0, 1, "note", n, stamp=order.index(n)) for n in range(30)),
        operation(2, 3, "digest", None, hash(tuple(order)) % 2**31, stamp=30),
    )
    verdict = check(history, gong.model_of(Chain), budget=gong.Budget(time_limit_s=20))
    assert verdict
    assert not verdict.assumptions

    limit = gong.Budget(time_limit_s=2)
    wrong = [*history[:-1], structs.replace(history[-1], output=1)]
    suspected = check(wrong, gong.model_of(Chain), budget=limit)
    assert "To declare that, pass --trust-stamps" in suspected.explanation
    bare = [structs.replace(o, stamp=None) for o in history]
    assert "record it as the `stamp`" in check(bare, gong.model_of(Chain), budget=limit).explanation


@pytest.mark.parametrize(
    ("history", "model", "arguments", "error", "words"),
    [
        (LATE, "register", {"trust_stamps": True}, OperationError, "no response has a stamp"),
        (LATE, "register", {"trust_stamps": 1}, UnsupportedError, "True or False"),
        (LATE, "register", {"effect_within_s": 0}, UnsupportedError, "above 0"),
        (LATE, "register", {"effect_within_s": float("nan")}, UnsupportedError, "above 0"),
        (
            LATE, "register", {"effect_within_s": 1, "consistency": "sequential"},
            UnsupportedError, "--effect-within applies only to linearizability",
        ),
        (LATE, "set-full", {"trust_stamps": True}, UnsupportedError, "model set-full"),
        (
            History(operations=LATE, has_times=False), "register", {"effect_within_s": 1},
            OperationError, "has no times",
        ),
        (
            History(operations=LATE, header={"declared_facts": ["deadline"]}), "register", {},
            UnsupportedError, "effect_within_s",
        ),
    ],
)  # fmt: skip
def test_a_fact_that_cannot_be_used_is_refused(history, model, arguments, error, words):
    with pytest.raises(error, match=words):
        check(history, find_model(model), **arguments)


@pytest.mark.slow
@pytest.mark.parametrize("name", SAMPLES)
def test_every_built_in_model_uses_trusted_stamps_or_refuses_them(tmp_path, name):
    def stamped(step):
        records = enumerate(SAMPLES[name](1, 1))
        return saved(tmp_path / "h.jsonl", [{**r, "stamp": [0, step * n]} for n, r in records])

    model = find_model(name)
    if isinstance(model, gong.checker.GuaranteeModel):
        with pytest.raises(UnsupportedError, match=f"does not apply to the model {name}"):
            check(stamped(1), model, trust_stamps=True)
    else:
        assert check(stamped(1), model, trust_stamps=True).assumptions
        assert check(stamped(-1), model)
        assert not check(stamped(-1), model, trust_stamps=True)


def test_a_certificate_holds_only_under_its_own_assumptions():
    def flaw(verdict, **facts):
        certificate = certify(LATE, verdict, model="register")
        changed = sealed(structs.replace(certificate, assumptions=Assumptions(**facts)))
        return verify(LATE, changed, REGISTER)

    violation, passed = (check(LATE, REGISTER, effect_within_s=s) for s in (2, 5))
    assert flaw(violation, effect_within_s=2) is None
    assert "has an order" in flaw(violation, effect_within_s=5).reason
    assert "wrong kind of evidence" in flaw(violation).reason
    assert flaw(passed, effect_within_s=5) is None
    assert "after its deadline" in flaw(passed, effect_within_s=2).reason


@pytest.mark.parametrize("consistency", ["sequential", "causal"])
def test_the_facts_of_a_header_do_not_keep_another_guarantee_from_being_checked(consistency):
    operations = operation(0, 1, "write", 1, stamp=2), operation(2, 3, "read", None, 1, stamp=1)
    header = Assumptions(trust_stamps=True, effect_within_s=1).header
    history = History(operations=history_of(*operations), header=header)
    assert check(history, REGISTER).outcome == "failed"
    assert check(history, REGISTER, consistency=consistency).outcome == "passed"

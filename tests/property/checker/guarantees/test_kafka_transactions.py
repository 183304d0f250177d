"""`kafka-log` agrees with the definition of Kafka's transactions, evaluated by brute force.

A history is valid if some outcomes of its unknown transactions, some offsets for its sends and some
order of commits explain it. The oracle tries them all. `GONG_SEEDS=30000` runs a larger sweep.
"""

import os
from collections import Counter
from itertools import combinations, product
from random import Random

import pytest

import gong
from gong.checker.formal import check
from tests.support.checker.brute_force import subsets
from tests.support.checker.kafka_histories import KEYS, as_edn, as_history, random_actions

SEEDS = int(os.environ.get("GONG_SEEDS", "500"))


def sends_of(actions):
    """Return (action, key, message, reported offset or None), in the order of the sends."""
    steps = [(a, step) for a in actions for step in a.steps if step[0] == "send"]
    return [(a, key, message, at if (at or 0) > 0 else None) for a, (_, key, message, at) in steps]


def entries_of(action):
    polls = [step[1] for step in action.steps if step[0] == "poll"]
    return [(key, at, message) for poll in polls for key in poll for at, message in poll[key]]


def precedes(one, other):
    return one.outcome != "info" and one.end < other.call


def possible_logs(actions):
    """Yield each placement of the committed sends, as a list of (action, key, message, offset)."""
    entries = {entry for action in actions for entry in entries_of(action)}
    unknown = [action for action in actions if action.outcome == "info" and action.steps]
    for chosen in subsets(unknown):
        sends = sends_of([a for a in actions if a.outcome == "ok" or a in chosen])
        choices = []
        for number, (_, key, message, reported) in enumerate(sends):
            polled = [at for k, at, m in entries if (k, m) == (key, message)]
            taken = {at for k, at, _ in entries if k == key}
            taken |= {at for _, k, _, at in sends if k == key and at}
            between = [at + 1 + number / 100 for at in (0, *taken)]
            choices.append([reported] if reported else polled or between)
        for offsets in product(*choices):
            placed = [(*send[:3], at) for send, at in zip(sends, offsets, strict=True)]
            is_distinct = len({(key, at) for _, key, _, at in placed}) == len(placed)
            if is_distinct and entries <= {(key, at, message) for _, key, message, at in placed}:
                yield placed


def producers_keep_order(placed):
    return all(
        at < later_at
        for (one, key, _, at), (other, later_key, _, later_at) in combinations(placed, 2)
        if key == later_key and one.process == other.process
    )


def consumers_advance(actions, placed):
    """Each message that a consumer receives is the next one of its log."""
    positions, subscribers = {}, set()
    for action in actions:
        own = positions.setdefault(action.process, {})
        if action.f == "subscribe":
            subscribers.add(action.process)
            own.clear()
        elif action.f == "assign" and action.outcome == "info":
            own.clear()
        elif action.f == "assign":
            subscribers.discard(action.process)
            kept = {key: own[key] for key in action.keys if key in own}
            positions[action.process] = dict.fromkeys(KEYS, 0) if action.is_final else kept
        moved = {}
        for key, at, _ in entries_of(action):
            previous = moved.get(key, own.get(key))
            if previous is not None and not (key in moved and key in action.rebalanced):
                rest = [other for _, k, _, other in placed if k == key and other > previous]
                if at != min(rest, default=None):
                    return False
            moved[key] = at
        if action.outcome == "ok" and action.process not in subscribers:
            own.update(moved)
    return True


def undelivered(actions, placed):
    """Return, for each message that no consumer processed, whether it may still come."""
    delivered = {(k, at) for a in actions if a.outcome != "fail" for k, at, _ in entries_of(a)}
    return [
        not actions[-1].is_final and all(other < at for k, other in delivered if k == key)
        for _, key, _, at in placed
        if (key, at) not in delivered
    ]


def can_commit_in_order(actions, placed, *, isolates_writes):
    """Whether the operations can be taken one by one, each after all that it depends on."""
    writers = {message: action for action, _, message, _ in placed}
    needs = {a: {writers[message] for _, _, message in entries_of(a)} for a in actions}
    for one, other in product(actions, actions):
        if precedes(one, other):
            needs[other].add(one)
    for (one, key, _, at), (other, other_key, _, other_at) in product(placed, placed):
        if isolates_writes and key == other_key and at < other_at and one is not other:
            needs[other].add(one)
    done = set()
    while ready := {a for a in actions if a not in done and needs[a] <= done}:
        done |= ready
    return len(done) == len(actions)


def expected_verdict(actions, guarantee):
    verdict = "invalid"
    for placed in possible_logs(actions):
        late = undelivered(actions, placed)
        if (
            all(late)
            and producers_keep_order(placed)
            and consumers_advance(actions, placed)
            and can_commit_in_order(actions, placed, isolates_writes=guarantee == "write-isolated")
        ):
            if not late and any(map(entries_of, actions)):
                return "valid"
            verdict = "undecided"
    return verdict


def has_vague_send(actions):
    """Whether some message with an unknown offset or outcome was not delivered."""
    delivered = {m for a in actions if a.outcome != "fail" for _, _, m in entries_of(a)}
    return any(
        message not in delivered
        and (action.outcome == "info" or (action.outcome == "ok" and not at))
        for action, _, message, at in sends_of(actions)
    )


def history_of(actions, seed, path):
    """Go through a file for a share of the seeds, and wherever a rebalance may matter."""
    if seed % 20 and not any(a.rebalanced and len(entries_of(a)) > 1 for a in actions):
        return as_history(actions)
    path.write_text(as_edn(actions))
    return gong.load(path)


@pytest.mark.slow
@pytest.mark.parametrize("guarantee", ["log-consistent", "write-isolated"])
def test_the_verdict_on_transactions_is_that_of_the_definition(guarantee, tmp_path):
    model, path, seen = gong.find_model("kafka-log"), tmp_path / "history.edn", Counter()
    for seed in range(SEEDS):
        actions = random_actions(Random(seed))
        verdict = check(history_of(actions, seed, path), model, consistency=guarantee)
        expected = expected_verdict(actions, guarantee)
        # gong does not search the places of a vague send, so it may miss that none is left.
        if (verdict.kind, expected) == ("undecided", "invalid") and has_vague_send(actions):
            seen["unproved"] += 1
        else:
            assert verdict.kind == expected, (seed, verdict)
        seen.update([expected, *map(str, verdict.findings.counts)])
    print(dict(seen))  # noqa: T201 - with -s, how often each verdict and each anomaly occurred
    assert min(seen["valid"], seen["invalid"]) > SEEDS // 5
    assert seen["unproved"] <= SEEDS // 100


@pytest.mark.slow
def test_a_correct_broker_is_never_accused(tmp_path):
    model, path = gong.find_model("kafka-log"), tmp_path / "history.edn"
    for seed in range(SEEDS):
        actions = random_actions(Random(seed), is_correct=True)
        verdict = check(history_of(actions, seed, path), model)
        assert not isinstance(verdict, gong.Invalid), (seed, verdict)

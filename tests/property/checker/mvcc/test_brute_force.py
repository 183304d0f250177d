"""The models with range reads and watches agree with oracles that try every possibility.

The oracles follow the definitions and share no code with the models. `GONG_SEEDS=30000` runs a larger
sweep.
"""

import os
from collections import Counter
from itertools import permutations, product
from random import Random

import pytest
from msgspec.structs import replace

import gong
from gong.checker.formal import check
from gong.checker.verifier.certificate import certify
from gong.checker.verifier.verify import verify
from gong.history import Outcome
from tests.support.checker.mvcc_histories import (
    ConditionalStore,
    PlainStore,
    Store,
    covers,
    history_of,
    transact,
    with_wrong_result,
)

SEEDS = int(os.environ.get("GONG_SEEDS", "300"))
GAPLESS = "gapless-strict-serializable"


def histories(kind, **options):
    for seed in range(SEEDS):
        random = Random(seed)
        keys = random.choice((["a", "b"], ["a", "b", "c"], [1, 2]))
        store = kind(random, keys=keys, values=random.choice((2, None)), gaps=0.2, **options)
        history = history_of(
            store, operations=random.randint(3, 10), clients=random.randint(1, 3),
            unknown=random.choice((0, 0.25, 0.5)),
        )  # fmt: skip
        for _ in range(seed % 4):
            history = with_wrong_result(history, random)
        yield seed, history


def asked_changes(write, keys):
    """Return the value that a write gives each key, where None deletes it."""
    if write.f == "write-many":
        return dict(write.value)
    if write.f == "txn":
        return {s[1]: [*s, None][2] for s in write.value["then"] if s[0] != "get"}
    if write.f == "revoke":
        return dict.fromkeys(dict(write.value))
    if write.f == "put":
        return {write.key: write.value}
    return {key: None for key in keys if covers(write.key, write.value, key)}


def is_linearizable(history):
    def completes(left, state):
        ends = [o.return_ for o in left if o.outcome is Outcome.OK]
        return not ends or any(
            completes([other for other in left if other is not o], after)
            for o in left
            if o.call < min(ends) and (after := following(o, state)) is not None
        )

    def following(o, state):
        if o.f in ("get", "range"):
            rows = [[k, state[k]] for k in sorted(state) if covers(o.key, o.value, k)]
            result = state.get(o.key) if o.f == "get" else rows[: o.value.get("limit")]
            return state if o.outcome is Outcome.OK and o.output == result else None
        if o.f == "delete" and o.output is False and o.key in state:
            return None
        return {k: v for k, v in (state | asked_changes(o, state)).items() if v is not None}

    return completes([o for o in history if o.outcome is not Outcome.FAILED], {})


def revision_of(o):
    """Return the highest revision that a completed operation shows."""
    if o.f == "watch":
        batches = ([b] if isinstance(b, int) else [e[2] for e in b] for b in o.output)
        return max((revision for batch in batches for revision in batch), default=0)
    if isinstance(o.output, list):
        return o.output[0]
    return o.output or 0


def may_find_nothing(o):
    """Return whether this is a delete that returned only a revision."""
    return type(o.output) is int and all(v is None for v in asked_changes(o, ()).values())


def applied(write, state, revision):
    changes = asked_changes(write, state)
    if write.f == "revoke":
        changes = {key: None for key, row in state.items() if row[:2] in write.value}
    rows = state | {key: [key, value, revision] for key, value in changes.items()}
    return {key: row for key, row in rows.items() if row[1] is not None}


def is_write(o):
    if o.f == "txn":
        return o.output is None or any(result in (None, 1) for result in o.output[2])
    found_nothing = isinstance(o.output, list) and not (o.output and o.output[1:] != [[]])
    found_nothing |= o.output is False
    return o.f not in ("get", "range", "watch") and not found_nothing


class Log:
    """A choice of the write at each revision."""

    def __init__(self, writes, highest):
        self.writes, self.states = writes, [{}]
        for revision in range(1, highest + 1):
            state = self.states[-1]
            self.states.append(
                applied(writes[revision], state, revision) if revision in writes else state
            )

    def explains_writes(self, done):
        states = self.states
        return all(
            transact(o.value, states[r - 1], r)[0] for r, o in self.writes.items() if o.f == "txn"
        ) and all(
            applied(o, states[o.output], 0) == states[o.output]
            for o in filter(may_find_nothing, done)
        )

    def has(self, change, reader):
        key, value, revision = change[:3]
        write = self.writes.get(revision)
        is_made = write and asked_changes(write, [key]).get(key, "nothing") == value
        return (
            is_made
            and (key in self.states[revision]) == (value is not None)
            and write.call < reader.return_
        )

    def explains_read(self, o):
        if o.f == "txn":
            revision, held, results = o.output
            rows = [row for result in results if isinstance(result, list) for row in result]
            expected = transact(o.value, self.states[revision - is_write(o)], revision)
            return expected[:2] == (held, results) and all(self.has(row, o) for row in rows)
        query, (revision, rows, *count) = o.value or {}, o.output
        if query.get("revision", 0) > revision:
            return False
        state = self.states[query.get("revision", revision - is_write(o))]
        expected = [state[key] for key in sorted(state) if covers(o.key, query, key)]
        if count not in ([], [len(expected)]):
            return False
        return rows == expected[: query.get("limit")] and all(self.has(row, o) for row in rows)

    def explains_watch(self, o):
        start, reached, progress = o.value.get("revision"), 0, 0
        for batch in o.output:
            if isinstance(batch, int):
                if batch < reached:
                    return False
                start, reached, progress = start or batch + 1, batch, batch
            elif batch:
                revisions = [event[2] for event in batch]
                if revisions != sorted(revisions) or revisions[0] <= max(reached, progress):
                    return False
                start, reached = start or revisions[0], revisions[-1]
        events = [event for batch in o.output if not isinstance(batch, int) for event in batch]
        delivered = {(event[0], event[2]) for event in events}
        changed = {
            (key, revision)
            for revision in range(start or 1, reached + 1)
            for key in self.states[revision].keys() | self.states[revision - 1].keys()
            if self.states[revision].get(key) != self.states[revision - 1].get(key)
            and covers(o.key, o.value, key)
        }
        is_each_right = all(
            covers(o.key, o.value, e[0]) and e[2] >= start and self.explains_event(e, o)
            for e in events
        )
        return is_each_right and len(delivered) == len(events) and changed <= delivered

    def explains_event(self, event, o):
        old = self.states[event[2] - 1].get(event[0])
        if event[3:] and isinstance(event[3], list):
            return self.has(event, o) and old == [event[0], *event[3]] and self.has(old, o)
        return self.has(event, o) and event[3:] in ([], [old is not None])


def logs(history):
    """Yield every way to give some of the writes without a revision one of the unused revisions."""
    writes = [o for o in history if o.outcome is not Outcome.FAILED and is_write(o)]
    for used in product(*([[o], []] if may_find_nothing(o) else [[o]] for o in writes)):
        yield from logs_with([o for chosen in used for o in chosen], history)


def logs_with(writes, history):
    known = {revision_of(o): o for o in writes if o.output is not None}
    unknown = [o for o in writes if o.output is None]
    highest = max((revision_of(o) for o in history if o.outcome is Outcome.OK), default=0)
    unused = [revision for revision in range(1, highest + 1) if revision not in known]
    if len(known) + len(unknown) == len(writes):
        for subset in range(2 ** len(unknown)):
            chosen = [o for bit, o in enumerate(unknown) if subset >> bit & 1]
            for revisions in permutations(unused, len(chosen)):
                yield Log(known | dict(zip(revisions, chosen, strict=True)), highest)


def respects_real_time(log, done):
    for earlier in done:
        for revision, write in log.writes.items():
            if earlier.return_ < write.call and revision <= revision_of(earlier):
                return False
        for read in (o for o in done if o.output is not False):
            is_current = (
                read.f != "watch"
                and read not in log.writes.values()
                and "revision" not in (read.value or {})
            )
            is_after = earlier.f != "watch" and earlier.return_ < read.call
            if is_current and is_after and revision_of(read) < revision_of(earlier):
                return False
    return True


def is_gapless(log, done):
    """Return whether each revision after the first that was returned, and each write, changes a key."""
    returned = [revision_of(o) for o in done if o.f != "watch" and o.output is not False]
    later = range(min(returned, default=len(log.states)) + 1, len(log.states))
    return all(log.states[r] != log.states[r - 1] for r in (*later, *log.writes))


def skips_a_put_without_revision(history):
    """Return whether a watch delivered unique puts on both sides of such a put, but not the put."""
    writes = [
        o for o in history if o.outcome is not Outcome.FAILED and o.f in ("put", "write-many")
    ]
    puts = [(o, row) for o in writes for row in asked_changes(o, ()).items() if row[1] is not None]
    for watch in (o for o in history if o.f == "watch" and o.outcome is Outcome.OK):
        seen = [(e[0], e[1]) for batch in watch.output if isinstance(batch, list) for e in batch]
        unique = [(o, row) for o, row in puts if [r for _, r in puts].count(row) == 1]
        for put, row in puts:
            others = [o for o, other in unique if other in seen and other[0] == row[0]]
            if (
                put.outcome is Outcome.OK
                and put.output is None
                and row not in seen
                and any(o.outcome is Outcome.OK and o.return_ < put.call for o in others)
                and any(put.return_ < o.call for o in others)
            ):
                return True
    return False


def has_log(history, guarantee):
    done = [o for o in history if o.outcome is Outcome.OK]
    return not skips_a_put_without_revision(history) and any(
        log.explains_writes(done)
        and all(log.explains_watch(o) for o in done if o.f == "watch")
        and all(log.explains_read(o) for o in done if o.f != "watch" and isinstance(o.output, list))
        and (guarantee in (None, "serializable") or respects_real_time(log, done))
        and (guarantee != GAPLESS or is_gapless(log, done))
        for log in logs(history)
    )


@pytest.mark.slow
def test_range_kv_agrees_with_trying_every_order_and_its_certificates_verify():
    model, seen = gong.find_model("range-kv"), Counter()
    for seed, history in histories(PlainStore):
        if all(o.outcome is not Outcome.OK for o in history):
            continue
        seen[expected := is_linearizable(history)] += 1
        is_certified = seed % 7 == 0  # shrinking takes most of the time
        verdict = check(history, model, shrink=is_certified)
        assert bool(verdict) == expected, seed
        if is_certified:
            assert verify(history, certify(history, verdict, model="range-kv"), model) is None, seed
    assert min(seen[True], seen[False]) > SEEDS // 10


@pytest.mark.slow
@pytest.mark.parametrize(
    ("kind", "name", "guarantee", "silent"),
    [
        *product(
            (Store, ConditionalStore),
            ["mvcc-kv"],
            ("strict-serializable", "serializable", GAPLESS),
            [0],
        ),
        (Store, "watch", None, 0.15),
    ],
)
def test_verdicts_agree_with_trying_every_log(kind, name, guarantee, silent):
    model, seen = gong.find_model(name), Counter()
    for seed, history in histories(kind, silent=silent, is_gapless=guarantee == GAPLESS):
        seen[expected := has_log(history, guarantee)] += 1
        assert expected or seed % 4, "the oracle rejects a correct store"
        declared = [
            replace(o, value=o.value | {"initial": False}) if o.f == "watch" else o for o in history
        ]
        verdict = check(declared, model, consistency=guarantee)
        if isinstance(verdict, gong.Undecided):
            assert verdict.reason.startswith(("no read succeeded", "no watch delivered")), seed
        assert isinstance(verdict, gong.Invalid) != expected, seed
    assert min(seen[True], seen[False]) > SEEDS // 10


@pytest.mark.slow
def test_the_gaps_of_a_store_that_has_some_are_found_as_by_trying_every_log():
    model, seen = gong.find_model("mvcc-kv"), Counter()
    for seed, history in histories(Store):
        seen[expected := has_log(history, GAPLESS)] += 1
        verdict = check(history, model, consistency=GAPLESS)
        assert isinstance(verdict, gong.Invalid) != expected, seed
    assert min(seen[True], seen[False]) > SEEDS // 10


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "guarantee", "gaps"),
    [*product(["mvcc-kv", "watch"], [None], [0, 0.5]), ("mvcc-kv", GAPLESS, 0)],
)
def test_long_histories_with_many_timeouts_are_decided(name, guarantee, gaps):
    for seed in range(1 + SEEDS // 1000):
        store = Store(Random(seed), keys=list("abcdefgh"), gaps=gaps, is_gapless=bool(guarantee))
        history = history_of(store, operations=1500, clients=20, unknown=0.1)
        assert check(history, gong.find_model(name), consistency=guarantee), seed

"""Causal consistency of registers: its definition by brute force, and the names of its violations."""

from collections import Counter
from itertools import permutations, product
from random import Random

import pytest

import gong
from gong import Invalid, Operation, Outcome, Undecided, Valid
from gong.checker import formal

KV = gong.find_model("kv")
SEEDS = 700


def history(steps):
    """Run steps of `(process, f, key, value, output, outcome)` one after another."""
    return [
        Operation(
            index=at, process=process, f=f, key=key, value=value, output=output, outcome=outcome,
            call=2 * at, return_=None if outcome is Outcome.UNKNOWN else 2 * at + 1, call_time=at,
        )
        for at, (process, f, key, value, output, outcome) in enumerate(steps)
    ]  # fmt: skip


def check(text, **options):
    """Check sessions such as `wx1 | rx1 ry0`: a write of 1 to x, and two reads. 0 is null."""
    steps = [
        (process, "put", key, int(n) or None, None, Outcome.OK)
        if f == "w"
        else (process, "get", key, None, int(n) or None, Outcome.OK)
        for process, session in enumerate(text.split("|"))
        for f, key, n in session.split()
    ]
    return formal.check(history(steps), KV, consistency="causal", **options)


@pytest.mark.parametrize(
    ("text", "expected"),
    [
        ("wx1 wx2 | rx0 rx1", "valid"),
        ("wx1 ry0 rx1 | wy1 rx0 ry1", "valid"),  # it is not sequentially consistent
        ("wz1 wx1 wy1 | wx2 rz0 ry1 rx2", "valid"),  # causal memory forbids it
        ("wx1 rx0", "read-your-writes violation"),
        ("wx1 | rx1 wx2 ry1 rx1 | rx2 wx3 wy1", "read-your-writes violation"),
        ("wx1 wx2 | rx2 rx1", "monotonic-reads violation"),
        ("wx1 | wx2 | rx1 rx2 rx1", "monotonic-reads violation"),
        ("wx1 wy1 | ry1 rx0", "monotonic-writes violation"),
        ("wx1 | rx1 wy1 | ry1 rx0", "writes-follow-reads violation"),
        ("wx1 wy1 | ry1 wz1 | rz1 rx0", "causality violation"),
        ("wx1 rx2 | wx2 rx1", "divergent write order"),  # causal memory allows it
        ("rx1 wy1 | ry1 wx1", "causal cycle"),
        ("wx1 rx2", "read of a value never written"),
        ("wx1 | rx0", "undecided"),
        ("wx1 wx2 wx1 | rx1", "valid"),
        ("wx1 wx1 wx2 | rx1", "undecided"),
        ("wx1 wx1 rx1 rx0", "read-your-writes violation"),
    ],
)
def test_a_violation_names_the_session_guarantee(text, expected):
    verdict = check(text)
    is_invalid = isinstance(verdict, Invalid)
    assert (verdict.counterexample.anomaly if is_invalid else verdict.kind.value) == expected


def test_the_initial_value_can_be_set():
    assert isinstance(check("wx1 | rx7 rx1", initial=7), Valid)
    assert isinstance(check("wx1 | rx1 rx7", initial=7), Invalid)


def written(o):
    return o.value[1] if o.f == "cas" else o.value


def is_write(o):
    return o.f != "get" and o.output is not False


def explains(value, o):
    """Whether an operation may have found this value."""
    return value == o.output if o.f == "get" else (value == o.value[0]) == (o.output is not False)


def is_causal(operations):
    """Try each set of unknown outcomes, each source of each read, and each order of the writes."""
    done = [o for o in operations if o.outcome is Outcome.OK]
    unknown = [o for o in operations if o.outcome is Outcome.UNKNOWN and o.f != "get"]
    for chosen in product(*([[], [o]] for o in unknown)):
        taken = sum(chosen, done)
        writes = [o for o in taken if is_write(o)]
        reads = [o for o in taken if o.f in ("get", "cas")]
        choices = [
            [w.index for w in writes if w.key == r.key and explains(written(w), r)]
            + [-1] * explains(None, r)
            for r in reads
        ]
        for sources in product(*choices):
            past = {
                o.index: {e.index for e in done if e.process == o.process and e.index < o.index}
                for o in taken
            }
            for read, source in zip(reads, sources, strict=True):
                past[read.index].add(source)
            for middle, last in product(past, past):
                past[last] |= past[middle] if middle in past[last] else set()
            if not any(at in past[at] for at in past) and any(
                fits(order, past, reads, sources) for order in permutations(writes)
            ):
                return True
    return False


def fits(order, past, reads, sources):
    """Whether the order respects causality, and each read saw the last write in its causal past."""
    return all(
        later.index not in past[w.index] for at, w in enumerate(order) for later in order[at:]
    ) and all(
        [-1, *(w.index for w in order if w.key == r.key and w.index in past[r.index])][-1] == source
        for r, source in zip(reads, sources, strict=True)
    )


def random_history(random, *, is_plain):
    names = ["put"] if is_plain else ["put", "put", "cas", "cas", "delete"]
    fs = random.choices(names, k=random.randint(2, 4)) + ["get"] * random.randint(2, 5)
    keys = random.choices("xxy", k=len(fs))
    values = [at if is_plain or random.random() < 0.8 else 0 for at in range(len(fs))]
    steps = []
    for at in sorted(range(len(fs)), key=lambda at: at + random.uniform(0, 7)):
        known = [
            v for f, k, v in zip(fs, keys, values, strict=True) if k == keys[at] and f != "get"
        ]
        seen = random.choice([None, *known, *known])
        value, output = {
            "put": (values[at], None), "get": (None, seen), "delete": (None, None),
            "cas": ([seen, values[at]], random.random() < 0.8),
        }[fs[at]]  # fmt: skip
        (outcome,) = random.choices([Outcome.OK, Outcome.UNKNOWN, Outcome.FAILED], [25, 4, 1])
        output = output if outcome is Outcome.OK else None
        steps.append((random.randrange(3), fs[at], keys[at], value, output, outcome))
    return history(steps)


@pytest.mark.slow
@pytest.mark.parametrize("is_plain", [True, False])
def test_the_verdict_is_that_of_the_definition(is_plain):
    counts = Counter()
    for seed in range(SEEDS):
        operations = random_history(Random(seed), is_plain=is_plain)
        engine = ("auto", "reference")[seed % 2]
        verdict = formal.check(operations, KV, consistency="causal", engine=engine)
        counts[type(verdict)] += 1
        if is_plain or not isinstance(verdict, Undecided):
            assert isinstance(verdict, Invalid) != is_causal(operations), seed
        if is_plain and isinstance(verdict, Invalid):
            shown = verdict.counterexample.operations
            assert not is_causal([o for o in operations if o.index in shown or o.f == "put"]), seed
    assert min(counts[Valid], counts[Invalid]) > SEEDS / 10

"""The models with weaker guarantees agree with their definitions, evaluated by brute force.

Each history is a few random operations followed by final reads. `GONG_SEEDS=20000` runs a larger sweep.
"""

import os
from collections import Counter
from itertools import combinations, count, product
from random import Random

import pytest

import gong
from gong import Outcome
from gong.checker.formal import check
from tests.support.checker.brute_force import subsets
from tests.support.strategies import operation

SEEDS = int(os.environ.get("GONG_SEEDS", "500"))
OK, UNKNOWN, FAILED = Outcome.OK, Outcome.UNKNOWN, Outcome.FAILED


def history_of(random, rows, final_rows):
    """Rows are (f, value, output). The final ones succeed, one after another, after all others."""
    ranks = random.sample(range(2 * len(rows)), 2 * len(rows))
    if random.random() < 0.6:
        ranks.sort()
    spans = [sorted(ranks[place : place + 2]) for place in range(0, len(ranks), 2)]
    spans += [(2 * place, 2 * place + 1) for place in range(len(rows), len(rows) + len(final_rows))]
    history = []
    for index, ((f, value, output), (call, end)) in enumerate(
        zip(rows + final_rows, spans, strict=True)
    ):
        outcome = random.choice((OK,) * 5 + (UNKNOWN, FAILED)) if index < len(rows) else OK
        history.append(
            operation(
                index, f, value, output if outcome is OK else None, call=call, key="k",
                return_=None if outcome is UNKNOWN else end, outcome=outcome, process=index % 2,
            )
        )  # fmt: skip
    return history


def named(history, names, *outcomes):
    return [o for o in history if o.f in names.split() and o.outcome in (outcomes or Outcome)]


def nearly(random, items, strange):
    """Return the items, sometimes without one of them or with a strange one."""
    kept = [item for item in items if random.random() < 0.92]
    return [*kept, strange] if random.random() < 0.05 else kept


def make_set(random):
    added = [random.randrange(4) for _ in range(random.randint(1, 4))]
    rows = [("add", element, None) for element in added]
    for place in range(random.randint(0, 2), 0, -1):
        rows.insert(place, ("read", None, nearly(random, {*added[: random.randint(0, place)]}, 9)))
    finals = [
        ("final-read", None, nearly(random, {*added}, 9)) for _ in range(random.randint(1, 2))
    ]
    return history_of(random, rows, finals)


def set_is_violated(history):
    adds, reads = named(history, "add"), named(history, "read final-read", OK)
    for read, element in product(reads, range(10)):
        sources = [add for add in adds if add.value == element and add.outcome is OK]
        sources += [other for other in reads if element in other.output]
        if element in read.output:
            if not any(add.value == element and add.call < read.return_ for add in adds):
                return True
        elif read.f == "final-read" and any(source.return_ < read.call for source in sources):
            return True
    return False


def make_counter(random):
    amounts = [random.choice((-4, -2, -1, 0, 2, 2, 3)) for _ in range(random.randint(1, 6))]
    rows = [("add", amount, None) for amount in amounts]
    rows.insert(2, ("read", None, sum(nearly(random, amounts[:2], 5))))
    return history_of(random, rows, [("final-read", None, sum(nearly(random, amounts, 1)))])


def counter_is_violated(history):
    certain = sum(add.value for add in named(history, "add", OK))
    extras = {sum(add.value for add in some) for some in subsets(named(history, "add", UNKNOWN))}
    for read in named(history, "read", OK):
        started = [add for add in named(history, "add", OK, UNKNOWN) if add.call < read.return_]
        sums = [sum(add.value for add in some) for some in subsets(started)]
        if not min(sums) <= read.output <= max(sums):
            return True
    return any(read.output - certain not in extras for read in named(history, "final-read"))


def make_ids(random):
    ids = (1, True, "1", [1], {"a": 1}, 2, 3)
    return history_of(random, [("generate", None, random.choice(ids)) for _ in range(4)], [])


def ids_are_violated(history):
    pairs = combinations(named(history, "generate", OK), 2)
    return any(repr(one.output) == repr(other.output) for one, other in pairs)


def make_queue(random):
    sent = [random.randrange(4) for _ in range(random.randint(1, 4))]
    rows = [("enqueue", message, None) for message in sent]
    taken = random.randint(0, len(sent))
    rows += [("dequeue", None, message) for message in nearly(random, sent[:taken], 9)]
    return history_of(random, rows, [("drain", None, nearly(random, sent[taken:], sent[0]))])


def queue_is_violated(history):
    deliveries = [(o.output, o) for o in named(history, "dequeue", OK)]
    deliveries += [(message, o) for o in named(history, "drain") for message in o.output]
    for message, delivery in deliveries:
        if not any(
            o.value == message and o.call < delivery.return_ for o in named(history, "enqueue")
        ):
            return True
    acknowledged = Counter(o.value for o in named(history, "enqueue", OK))
    unseen = product(range(4), repeat=len(named(history, "dequeue", UNKNOWN)))
    seen = [message for message, _ in deliveries]
    return not any(acknowledged <= Counter([*seen, *others]) for others in unseen)


def make_log(random):
    log = list(zip(sorted(random.sample(range(6), random.randint(1, 4))), count(10), strict=False))
    rows = [("send", m, at if random.random() < 0.95 else random.randrange(6)) for at, m in log]

    def polled(start, length):
        strange = [random.randrange(7), random.randint(10, 14)]
        return nearly(random, [[at, m] for at, m in log if at >= start][:length], strange)

    start = random.randrange(4)
    rows += [("poll", start, polled(start, 2)), ("commit-offsets", start, None)]
    rows.append(("list-committed-offsets", None, random.choice((None, 0, start, start, start + 2))))
    return history_of(random, rows, [("final-poll", 0, polled(0, 9)), ("final-poll", 7, [])])


def log_is_violated(history):
    """Try every log that the sends can have made, and see whether all polls are slices of it."""
    sends, polls = named(history, "send", OK), named(history, "poll final-poll", OK)
    for listing in named(history, "list-committed-offsets", OK):
        commits = named(history, "commit-offsets", OK, UNKNOWN)
        resumable = [0, *(c.value + 1 for c in commits if c.call < listing.return_)]
        if (listing.output or 0) > max(resumable):
            return True
    unknown = named(history, "send", UNKNOWN)
    polled = {at for poll in polls for at, _ in poll.output}
    for offsets in product((None, *range(7)), repeat=len(unknown)):
        placed = [(at, o) for at, o in zip(offsets, unknown, strict=True) if at is not None]
        log = dict(placed + [(send.output, send) for send in sends])
        is_log = len(log) == len(placed) + len(sends) and keeps_order_of_sends(log)
        if is_log and all(is_slice(poll, log, polled) for poll in polls):
            return False
    return True


def keeps_order_of_sends(log):
    pairs = combinations((log[at] for at in sorted(log)), 2)
    return not any(
        other.process == one.process and other.outcome is OK and other.return_ < one.call
        for one, other in pairs
    )


def is_slice(poll, log, polled):
    rest = [[at, log[at].value] for at in sorted(log) if at >= poll.value]
    if not poll.output:  # a final poll may lag too, as long as some poll has returned the messages
        return poll.f == "poll" or all(at in polled for at, _ in rest)
    is_prefix = poll.output == rest[: len(poll.output)]
    return is_prefix and all(log[at].call < poll.return_ for at, _ in poll.output)


@pytest.mark.slow
@pytest.mark.parametrize(
    ("name", "make", "is_violated"),
    [
        ("eventual-set", make_set, set_is_violated),
        ("eventual-counter", make_counter, counter_is_violated),
        ("unique-ids", make_ids, ids_are_violated),
        ("at-least-once-queue", make_queue, queue_is_violated),
        ("kafka-log", make_log, log_is_violated),
    ],
)
def test_a_model_reports_exactly_the_violations_of_its_definition(name, make, is_violated):
    model, kinds = gong.find_model(name), Counter()
    for seed in range(SEEDS):
        history = make(Random(seed))
        verdict = check(history, model)
        kinds[verdict.kind] += 1
        assert isinstance(verdict, gong.Invalid) == is_violated(history), (seed, verdict)
    assert min(kinds["valid"], kinds["invalid"]) > SEEDS // 10

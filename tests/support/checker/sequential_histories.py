"""Small random histories of processes and sessions, for sequential consistency and `mdl`."""

import random
from collections.abc import Sequence

from gong.history import Operation, Outcome
from tests.support.strategies import CAS_LETTERS, KV_LETTERS, REGISTER_LETTERS, Letter, operation

LETTERS: dict[str, Sequence[Letter]] = {
    "register": REGISTER_LETTERS,
    "cas-register": CAS_LETTERS,
    "kv": KV_LETTERS,
}
SHAPES = ("processes", "overlapping", "sessions", "crossing", "mixed")
"""Who issues: sequential processes; processes that do not wait; sessions of several in flight;
sessions whose numbers contradict their times; all of these together."""


def random_history(rng: random.Random, letters: Sequence[Letter], shape: str) -> list[Operation]:
    """Up to six operations on up to two objects, mostly with few actions, so that many are legal."""
    count = rng.randrange(2, 7)
    issuers = rng.randrange(1, 4)
    chosen = rng.sample(letters, min(len(letters), rng.randrange(2, 5)))
    keys = rng.choice([(None,), ("x", "y")])
    placed = sequential_spans(rng, count, issuers) if shape == "processes" else spans(rng, count)
    found = []
    seqs = {issuer: rng.sample(range(100), count) for issuer in range(issuers)}
    if shape != "crossing":
        seqs = {issuer: sorted(numbers) for issuer, numbers in seqs.items()}
    for number, (call, return_, issuer) in enumerate(sorted(placed)):
        f, value, output = rng.choice(chosen)
        outcome = rng.choice([*[Outcome.OK] * 6, Outcome.UNKNOWN, Outcome.FAILED])
        is_session = shape in ("sessions", "crossing") or (shape == "mixed" and rng.random() < 0.6)
        plain = operation(
            number,
            f,
            value,
            output,
            call=call,
            return_=None if outcome is Outcome.UNKNOWN else return_,
            outcome=outcome,
            key=rng.choice(keys),
            process=issuer % issuers,
        )
        found.append(
            in_session(plain, issuer % issuers, seqs[issuer % issuers][number])
            if is_session
            else plain
        )
    return found


def spans(rng: random.Random, count: int) -> list[tuple[int, int, int]]:
    ends = [number for number in range(count) for _ in range(2)]
    rng.shuffle(ends)
    places = [[p for p, end in enumerate(ends) if end == number] for number in range(count)]
    return [(call, return_, rng.randrange(6)) for call, return_ in places]


def sequential_spans(rng: random.Random, count: int, issuers: int) -> list[tuple[int, int, int]]:
    """Nobody calls before the last operation has returned."""
    left, time = count, 0
    live: dict[int, int] = {}
    found = []
    while left or live:
        issuer = rng.randrange(issuers)
        if issuer in live:
            found.append((live.pop(issuer), time, issuer))
        elif left:
            live[issuer] = time
            left -= 1
        time += 1
    return found


def in_session(plain: Operation, session: int, seq: int) -> Operation:
    fields = {name: getattr(plain, name) for name in plain.__struct_fields__}
    return Operation(**{**fields, "session": session, "seq": seq})

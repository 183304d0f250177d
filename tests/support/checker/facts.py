"""Small histories with stamps and deadlines, generated classes for them, and a brute-force oracle.

The oracle uses no code of the checker. It calls the class itself, and assigns a number to every update
with an unknown outcome.
"""

from copy import deepcopy
from itertools import combinations, permutations, product
from random import Random

import gong
from gong.history import Operation, Outcome
from gong.history.ranks import ranks_of

SECOND = 10**9


def operation(call, end, f, value=None, output=None, stamp=None, *, key=None):  # noqa: PLR0917
    """Describe an operation, with its times in seconds. A number as `stamp` is in shard 0."""
    stamp = (0, stamp) if isinstance(stamp, int) else stamp
    return {
        "call": call, "end": end, "f": f, "value": value, "output": output, "stamp": stamp,
        "key": key,
    }  # fmt: skip


def history_of(*lines):
    spans = [
        (round(line["call"] * SECOND), None if line["end"] is None else round(line["end"] * SECOND))
        for line in lines
    ]
    calls, returns = ranks_of(spans)
    return [
        Operation(
            index=i,
            process=i,
            f=line["f"],
            key=line["key"],
            value=line["value"],
            output=None if end is None else line["output"],
            outcome=Outcome.UNKNOWN if end is None else Outcome.OK,
            call=calls[i],
            return_=returns[i],
            call_time=start,
            return_time=end,
            stamp=None if end is None else line["stamp"],
        )
        for i, (line, (start, end)) in enumerate(zip(lines, spans, strict=True))
    ]


def generated_class(random: Random):
    """Return an arbitrary automaton, whose updates may be blind or may change nothing."""
    size = random.randint(2, 5)
    table = {
        (state, argument): (random.choice([state, *range(size)]), random.randrange(2))
        for state in range(size)
        for argument in range(3)
    }
    shown = [random.randrange(size) for _ in range(size)]

    class Automaton:
        def __init__(self):
            self.state = 0

        def ask(self, argument):
            self.state, answer = table[self.state, argument]
            return answer

        def tell(self, argument):
            self.state = table[self.state, argument][0]

        @gong.read_only
        def look(self):
            return shown[self.state]

    return Automaton


def generated_history(random: Random, kind, *, keys=(None,)):
    """Execute a few operations correctly, and then perhaps damage some results, stamps or times."""
    objects, lines = {key: kind() for key in keys}, []
    shards = random.choice([[0], [0], [0], [0, "b"]])
    numbers, is_batching = dict.fromkeys(shards, 0), random.random() < 0.2
    for now in range(random.randint(3, 6)):
        f, key, shard = (random.choice(each) for each in (["ask", "tell", "look"], keys, shards))
        value, before = None if f == "look" else random.randrange(3), objects[key].state
        output = call(objects[key], f, value)
        if objects[key].state != before or (f != "look" and random.random() < 0.3):
            numbers[shard] += random.choice([0, 1] if is_batching else [1, 1, 1, 2])
        stamp = (shard, numbers[shard]) if random.random() < 0.9 else None
        end = None if random.random() < 0.3 else now + 3 + random.choice([0.1, 0.6, 1.3, 2.2])
        start = now + 3 - random.choice([0.2, 0.7, 1.4, 2.8])
        lines.append(operation(start, end, f, value, output, stamp, key=key))
    for line in random.sample(lines, random.choice([0, 1, 1, 2])):
        if line["stamp"] and random.random() < 0.6:
            line["stamp"] = line["stamp"][0], line["stamp"][1] + random.choice([-1, 1])
        elif line["f"] != "tell":
            line["output"] = random.randrange(2)
    return history_of(*lines)


def call(target, f, value):
    return getattr(target, f)(*([] if value is None else [value]))


def has_order(history, kind, *, trust_stamps=False, effect_within_s=None, batching=()):
    """Try every order of each key. `batching` has the shards in which only the numbers' order counts."""
    stamped = [o for o in history if o.stamp] if trust_stamps else []
    if any(a.return_ < b.call and _is_behind(a, b) for a, b in permutations(stamped, 2)):
        return False
    for key in {o.key for o in history}:
        completed = [o for o in history if o.key == key and o.return_ is not None]
        unknown = [o for o in history if o.key == key and o.return_ is None]
        orders = (
            order
            for size in range(len(unknown) + 1)
            for chosen in combinations(unknown, size)
            for order in permutations([*completed, *chosen])
        )
        if not any(
            _is_timely(order, effect_within_s)
            and (changes := _replayed(order, kind)) is not None
            and (not trust_stamps or _has_numbers(order, changes, batching))
            for order in orders
        ):
            return False
    return True


def _is_behind(a, b):
    return a.stamp[0] == b.stamp[0] and a.stamp[1] > b.stamp[1]


def _is_timely(order, within_s):
    for first, second in combinations(order, 2):
        if second.return_ is not None and second.return_ < first.call:
            return False
        is_limited = second.return_ is None and within_s is not None
        if is_limited and second.call_time + round(within_s * SECOND) < first.call_time:
            return False
    return True


def _replayed(order, kind):
    target, changing = kind(), set()
    for o in order:
        before = deepcopy(target)
        if call(target, o.f, o.value) != o.output and o.return_ is not None:
            return None
        is_unknown = o.return_ is None
        if vars(target) != vars(before) and (is_unknown or _is_shown(before, target, order)):
            changing.add(o.index)
    return changing


def _is_shown(before, after, order):
    """Whether some recorded result is possible in only one of the two states."""
    return any(
        len({call(deepcopy(state), o.f, o.value) == o.output for state in (before, after)}) == 2
        for o in order
        if o.return_ is not None
    )


def _has_numbers(order, changing, batching):
    stamped = [o for o in order if o.stamp]
    if any(_is_behind(a, b) for a, b in combinations(stamped, 2)):
        return False
    shards = {o.stamp[0] for o in stamped}
    for shard in shards - set(batching):
        known = {o.index: o.stamp[1] for o in stamped if o.stamp[0] == shard}
        unknown = [o.index for o in order if o.return_ is None and o.index in changing]
        unknown = unknown if len(shards) == 1 else []
        room = range(min(known.values()) - len(unknown), max(known.values()) + len(unknown) + 1)
        choices = product(room, repeat=len(unknown))
        if not any(
            _fits(order, changing, known | dict(zip(unknown, c, strict=True))) for c in choices
        ):
            return False
    return True


def _fits(order, changing, numbers):
    numbered, first = [o for o in order if o.index in numbers], {}
    if [numbers[o.index] for o in numbered] != sorted(numbers.values()):
        return False
    for o in numbered:
        opener = first.setdefault(numbers[o.index], o)
        is_shared = opener is not o and o.index in changing
        if is_shared and (o.return_ is None or opener.return_ is None or opener.f == "look"):
            return False
    return True

"""Read and change the history of a run, and find its plainest violations without gong."""

import json
from collections import defaultdict
from dataclasses import dataclass
from math import inf

WRITES = ("put", "write")
READS = ("get", "read")


@dataclass
class Operation:
    """Its events are those of the history, so a change of one changes the history."""

    call: dict
    end: dict | None = None

    @property
    def outcome(self):
        return self.end["type"] if self.end else "info"

    @property
    def end_time(self):
        return self.end["time"] if self.outcome == "ok" else inf


class History:
    def __init__(self, path):
        self.header, *self.events = map(json.loads, path.read_text().splitlines())

    def write(self, path):
        for index, event in enumerate(self.events):
            if "index" in event:
                event["index"] = index
        path.write_text("".join(f"{json.dumps(each)}\n" for each in (self.header, *self.events)))

    def operations(self):
        operations, in_flight = [], {}
        for event in self.events:
            client = event["process"], event.get("session"), event.get("seq")
            if event["type"] == "invoke":
                in_flight[client] = Operation(event)
                operations.append(in_flight[client])
            elif client in in_flight:
                in_flight.pop(client).end = event
        return operations

    def by_key(self):
        by_key = defaultdict(list)
        for operation in self.operations():
            by_key[operation.call.get("key")].append(operation)
        return by_key

    def keep(self, keys):
        """Keep the operations on these keys, and all faults."""
        others = [each for key, all_ in self.by_key().items() if key not in keys for each in all_]
        dropped = {id(event) for each in others for event in (each.call, each.end)}
        self.events = [event for event in self.events if id(event) not in dropped]

    def make_unknown(self, operation):
        """A process ends with an unknown outcome, so the operation gets one of its own."""
        numbers = [each["process"] for each in self.events if isinstance(each["process"], int)]
        operation.call["process"] = operation.end["process"] = max(numbers) + 1
        operation.end |= {"type": "info", "error": "timeout", "value": operation.call.get("value")}
        operation.end.pop("stamp", None)

    def wrong_read(self):
        """For registers and `kv`, return a read whose value was overwritten or never written."""
        for operations in self.by_key().values():
            possible = [each for each in operations if each.outcome != "fail"]
            for read in possible:
                if read.call["f"] in READS and read.outcome == "ok" and _is_wrong(read, possible):
                    return read
        return None


def _is_wrong(read, operations):
    value = read.end.get("value")
    earlier = [each for each in operations if each.call["time"] <= read.end_time]
    ends = [each.end_time for each in earlier if _may_leave(each.call, value)]
    if not ends and value is not None:
        return True
    written = max(ends, default=-inf)
    writes = (each for each in earlier if each.call["f"] in WRITES)
    return any(written < each.call["time"] and each.end_time < read.call["time"] for each in writes)


def _may_leave(call, value):
    argument = call.get("value")
    match call["f"]:
        case "cas":
            return argument[1] == value
        case "append":
            return isinstance(value, str) and value.endswith(argument)
        case "delete":
            return value is None
    return call["f"] in WRITES and argument == value


def forget_outcomes(history, random):
    """Less knowledge cannot make a valid history invalid."""
    ended = [each for each in history.operations() if each.outcome != "info"]
    plain = [each for each in ended if "session" not in each.call]
    for operation in random.sample(plain, min(len(plain), random.choice((1, 3, 10)))):
        history.make_unknown(operation)


def repeat_result(history, random):
    """Let one operation, or all from then on, return the result of an earlier one."""
    if alike := _alike(history, random):
        first = random.randrange(1, len(alike))
        old = random.choice(alike[:first]).end
        fields = random.choice((("value",), ("value", "stamp")))
        for operation in alike[first : random.choice((first + 1, None))]:
            operation.end |= {name: old[name] for name in fields if name in old}


def swap_results(history, random):
    if alike := _alike(history, random):
        one, other = (each.end for each in random.sample(alike, 2))
        one["value"], other["value"] = other.get("value"), one.get("value")


def deny_success(history, random):
    """Let an operation that has succeeded fail."""
    if alike := _alike(history, random, has_result=False):
        operation = random.choice(alike)
        operation.end |= {"type": "fail", "error": "refused", "value": operation.call.get("value")}
        operation.end.pop("stamp", None)


def lose_write(history, random):
    """Let the reads of a value return the value that was written before it."""
    operations = random.choice([*history.by_key().values()])
    done = [each for each in operations if each.outcome == "ok"]
    values = [None, *(each.call["value"] for each in done if each.call["f"] in WRITES)]
    reads = [each.end for each in done if each.call["f"] in READS]
    if seen := [each["value"] for each in reads if each.get("value") in values[1:]]:
        lost = random.choice((seen[-1], random.choice(seen)))
        for read in reads:
            if read.get("value") == lost:
                read["value"] = values[values.index(lost) - 1]


def lose_element(history, random):
    """Remove an element from all reads of a list or a set, of which one follows its addition."""
    steps = [
        (each, *step)
        for each in history.operations()
        if each.outcome == "ok"
        for step in _steps(each)
    ]
    reads = [(each, key, seen) for each, f, key, seen in steps if f in ("r", "read", "final-read")]
    last_reads = {key: each.call["time"] for each, key, _ in reads}
    added = [
        (key, value)
        for each, f, key, value in steps
        if f in ("append", "add") and each.end_time < last_reads.get(key, -inf)
    ]
    if not added:
        return False
    lost_key, lost = random.choice(added)
    for _, key, seen in reads:
        if key == lost_key and seen:
            seen[:] = [each for each in seen if each != lost]
    return True


def _steps(operation):
    f, key = operation.call["f"], operation.call.get("key")
    if f == "txn":
        return operation.end["value"]
    return [(f, key, (operation.end if f.endswith("read") else operation.call).get("value"))]


def _alike(history, random, *, has_result=True):
    """Return at least two successful operations of one kind on one key, if there are any."""
    groups = defaultdict(list)
    for each in history.operations():
        if each.outcome == "ok":
            groups[each.call.get("key"), each.call["f"]].append(each)
    choices = [
        group
        for group in groups.values()
        if len(group) > 1
        and (not has_result or any(o.end.get("value") != o.call.get("value") for o in group))
    ]
    return random.choice(choices) if choices else None

"""Small random histories of Kafka transactions, from a simulated broker that sometimes has a bug."""

from dataclasses import dataclass, field
from itertools import count
from random import Random

from gong.history import History, Operation, Outcome
from gong.history.formats import edn

KEYS = (0, 1)
BUGS = (
    "dirty read", "aborted read", "torn", "skip", "repeat", "reorder", "duplicate", "wrong offset",
    "no rewind", "early return",
)  # fmt: skip


@dataclass(eq=False)
class Action:
    """An operation. `steps` are `["send", key, message, offset]` and `["poll", {key: pairs}]`."""

    process: int
    f: str
    call: int
    steps: list = field(default_factory=list)
    keys: tuple = ()
    outcome: str = "ok"
    end: int = 0
    rebalanced: list = field(default_factory=list)
    is_final: bool = False


@dataclass(eq=False)
class _Record:
    message: int
    state: str = "open"


class _Broker:
    """Offsets are even, as if each message had a marker next to it. Clients are generators."""

    def __init__(self, random, bugs):
        self.random = random
        self.bugs = bugs
        self.logs = {key: [] for key in KEYS}
        self.actions = []
        self.clock, self.messages = count(), count(10)

    def errs(self, bug):
        return bug in self.bugs and self.random.random() < 0.5

    def begin(self, process, f, **fields):
        self.actions.append(Action(process, f, next(self.clock), **fields))
        self.actions[-1].end = next(self.clock)
        return self.actions[-1]

    def send(self, key):
        log, record = self.logs[key], _Record(next(self.messages))
        log += [record] * (1 + self.errs("duplicate"))
        if len(log) > 1 and self.errs("reorder"):
            log[-2:] = log[-1], log[-2]
        offset = 2 * max(1, len(log) - self.errs("wrong offset"))
        if "reorder" in self.bugs or self.random.random() < 0.2:
            offset = self.random.choice((None, -1, -1001))
        return record, ["send", key, record.message, offset]

    def poll(self, positions, limit):
        result = {}
        for key, position in positions.items():
            log, pairs = self.logs[key], []
            start = max(0, position - self.errs("repeat"))
            for at, record in enumerate(log[start : start + limit], start):
                if record.state == "open" and not self.errs("dirty read"):
                    break
                positions[key] = at + 1
                if not self.errs("skip") and (
                    record.state != "aborted" or self.errs("aborted read")
                ):
                    pairs.append([2 * at + 2, record.message])
            if pairs:
                result[key] = pairs
        return ["poll", result]

    def rebalance(self, positions):
        """Move a subscriber on one key. A correct broker never passes an unprocessed message."""
        key = self.random.choice([*positions])
        positions[key] = self.random.randint(0, 2 if self.bugs else positions[key])
        return key

    def client(self, process, transactions):
        random, f = self.random, self.random.choice(("assign", "assign", "subscribe"))
        positions = dict.fromkeys(self.begin(process, f, keys=KEYS).keys, 0)
        for _ in range(transactions):
            yield
            if random.random() < 0.15:
                keys = tuple(random.sample(KEYS, random.randint(1, 2)))
                self.begin(process, f, keys=keys)
                positions = {key: positions.get(key, 0) for key in keys}
            if random.random() < 0.1:
                keys = (random.choice(KEYS),)
                attempt = random.choice(("assign", "subscribe"))
                self.begin(process, attempt, keys=keys, outcome="info")
                if attempt == f and random.random() < 0.5:
                    positions = {key: positions.get(key, 0) for key in keys}
            if f == "subscribe" and random.random() < 0.3:
                self.rebalance(positions)
            before, action = dict(positions), self.begin(process, "txn")
            yield from self.transaction(action, positions, is_subscribed=f == "subscribe")
            if action.outcome == "info":
                return
            if action.outcome == "fail" and not self.errs("no rewind"):
                positions = before

    def transaction(self, action, positions, *, is_subscribed):
        random, records = self.random, []
        action.outcome = random.choice(("ok",) * 4 + ("fail", "info"))
        for _ in range(random.randint(1, 3)):
            yield
            if random.random() < 0.5:
                record, step = self.send(random.choice(KEYS))
                records.append(record)
            else:
                if is_subscribed and random.random() < 0.2:
                    action.rebalanced.append(self.rebalance(positions))
                step = self.poll(positions, random.randint(1, 3))
            action.steps.append(step)
        kinds = {step[0] for step in action.steps}
        action.f = kinds.pop() if len(kinds) == 1 else "txn"
        action.end = next(self.clock)
        yield
        commits = action.outcome == "ok" or (action.outcome == "info" and random.random() < 0.7)
        for record in records:
            record.state = "committed" if commits and not self.errs("torn") else "aborted"
        if not self.errs("early return"):
            action.end = next(self.clock)


def random_actions(random: Random, *, is_correct: bool = False) -> list[Action]:
    """Return the operations of two or three clients, usually followed by final polls."""
    broker = _Broker(
        random, [] if is_correct else random.sample(BUGS, random.choice((0, 1, 1, 1, 2)))
    )
    clients = [broker.client(n, random.randint(1, 2)) for n in range(random.randint(2, 3))]
    while clients:
        client = random.choice(clients)
        for _ in range(random.choice((1, 1, 4))):
            if next(client, "done") == "done":
                clients.remove(client)
                break
    if random.random() < 0.8:
        broker.begin(9, "assign", keys=KEYS, is_final=True)
        positions = dict.fromkeys(KEYS, 0)
        broker.begin(9, "poll", steps=[broker.poll(positions, 99)])
        broker.begin(9, "poll", steps=[["poll", {}]], is_final=True)
    if not is_correct and random.random() < 0.2:
        _poll_from_the_future(random, broker.actions)
    return broker.actions


def _poll_from_the_future(random, actions):
    """Let subscribers receive arbitrary messages, which makes cycles likely."""
    sends = [step for a in actions for step in a.steps if step[0] == "send" and (step[3] or 0) > 0]
    for action in actions:
        if action.f == "assign" and not action.is_final:
            action.f = "subscribe"
        if action.steps and action.process != 9 and sends:
            _, key, message, offset = random.choice(sends)
            if not any(step[2:3] == [message] for step in action.steps):
                action.steps = [step for step in action.steps if step[0] == "send"]
                action.steps.append(["poll", {key: [[offset, message]]}])
                action.f = "txn"


def _values(action):
    """Return the values of the invocation and of the completion."""
    requested = [[":send", *s[1:3]] if s[0] == "send" else [":poll"] for s in action.steps]
    completed = [
        [":send", s[1], [s[3], s[2]]] if s[0] == "send" else [":poll", s[1]] for s in action.steps
    ]
    return requested or [*action.keys], completed or [*action.keys]


def as_history(actions: list[Action]) -> History:
    """Build a history without a file, which is faster, but cannot have rebalances."""
    operations = []
    for index, action in enumerate(actions):
        value, output = _values(action)
        end = None if action.outcome == "info" else action.end
        operations.append(
            Operation(
                index=index, process=action.process, f=action.f, value=value, output=output,
                outcome=Outcome(action.outcome), call=action.call, call_time=action.call,
                return_=end, return_time=end,
            )
        )  # fmt: skip
    return History(
        operations=operations,
        extra_fields=lambda some, _: [
            {"seek-to-beginning?": actions[o.index].is_final} for o in some
        ],
    )


def as_edn(actions: list[Action]) -> str:
    """Write the operations as Jepsen's Kafka client records them."""
    events = []
    for action in actions:
        requested, completed = _values(action)
        common = {":process": action.process, ":f": f":{action.f}"}
        call = {":type": ":invoke", **common, ":value": requested}
        end = {":type": f":{action.outcome}", **common, ":value": completed}
        if action.is_final and action.f == "assign":
            call[":seek-to-beginning?"] = True
        if action.rebalanced:
            end[":rebalance-log"] = [{":type": ":assigned", ":keys": action.rebalanced}]
        events += [(action.call, call), (action.end, end)]
    return "".join(f"{edn.write_one(event)}\n" for _, event in sorted(events, key=lambda e: e[0]))

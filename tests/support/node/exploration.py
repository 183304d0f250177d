"""All schedules of a small EPaxos group up to some length, by the real core.

    python -m tests.support.node.exploration --depth 14
    python -m tests.support.node.exploration --members 5 --walks 1000     some schedules of larger groups, by chance

Three replicas and two commands that conflict. A step is one of these: a client asks, a message arrives (late, twice, or never, as
it happens), a replica takes care of an instance, a replica crashes and starts again from its journal, with or
without what it had not yet synced. After each step all that anybody knows to be committed has to agree, and the
replicas must have executed the commands in one order.

What a core does depends on its own state and the event alone, so each pair is computed once and then looked up: some ten
thousand calls of the core stand for millions of schedules.
"""

import argparse
import pickle  # noqa: TID251 - copies within this process
import sys
import time
from collections.abc import Iterable, Iterator
from random import Random
from typing import Any, Final, NamedTuple

from gong.node.core.epaxos.replica import EPaxos
from gong.node.core.interface import Propose, Received
from gong.node.core.settings import Settings
from gong.node.instances import instance_at
from gong.node.state_machine.kv import KeyValueStore
from gong.node.state_machine.partial_order import PartialOrderStateMachine
from gong.node.types import ClientId, Command, ReplicaId, RequestNumber
from gong.node.wire.kv import Append, encode_operation

KEY: Final = "k"


class _Zero(Random):
    """Nothing here depends on chance or time."""

    def randrange(self, *_: Any) -> int:  # noqa: ANN401
        return 0


def command(name: str) -> Command:
    """Appends its name to the one key, in a session of its own."""
    client = ClientId(ord(name) << 20)
    return Command(client, RequestNumber(1), RequestNumber(0), encode_operation(Append(KEY, name)))


class Life:
    """One replica: its core, what that has executed, and its journal."""

    def __init__(
        self, core: type[EPaxos], me: int, members: int, commands: str, records: list[Any]
    ) -> None:
        self.store = KeyValueStore()
        self.machine = PartialOrderStateMachine(self.store)
        for name in commands:
            self.machine._open(command(name).client, ClientId(1))
        self.records = records
        self.core = core(
            replica=ReplicaId(me), members=[ReplicaId(m + 1) for m in range(members)],
            settings=Settings(batch_wait_ticks=0), random=_Zero(), machine=self.machine,
            records=records,
        )  # fmt: skip

    def carry_out(self, event: Any, *, is_saved: bool) -> list[tuple[int, int, Any]]:  # noqa: ANN401
        """Step, and do all that follows; what others are sent. Not `is_saved`: it crashes before the fsync."""
        me, sent = int(self.core._context.me), []
        events = [event]
        while events:
            event = events.pop(0)
            if isinstance(event, int):
                self.core.recoveries.begin(event)
            else:
                self.core.step(event)
            while (ready := self.core.take_ready()) is not None:
                later = ready.messages_after_persist if is_saved else ()
                self.records += ready.records
                for to, message in ((e.to, e.message) for e in (*ready.messages, *later)):
                    if to == me:
                        events.append(Received(ReplicaId(me), message))
                    else:
                        sent.append((me, int(to), message))
                for chosen in ready.chosen:
                    self.machine.execute_slot(chosen.slot, chosen.commands, name=chosen.name)
        return sent

    def execute_what_is_known(self) -> None:
        """After a start: what the journal says is committed."""
        while (ready := self.core.take_ready()) is not None:
            assert not ready.messages, ready.messages
            for chosen in ready.chosen:
                self.machine.execute_slot(chosen.slot, chosen.commands, name=chosen.name)

    def value(self) -> str:
        """All that was appended, in its order."""
        return self.store.capture().get(KEY, "")

    def committed(self) -> dict[int, Any]:
        """What it knows to be decided."""
        return {
            instance: (entry.commands, entry.deps)
            for instance, entry in self.core.log.entries.items()
            if entry.is_committed and entry.is_saved
        }

    def fingerprint(self) -> Any:  # noqa: ANN401 - equal ones behave equally
        """All that later steps depend on."""
        core = self.core
        return (
            self.value(),
            frozenset(
                (i, e.phase, e.ballot, e.voted, e.commands, e.deps, e.first_commands, e.first_deps)
                for i, e in core.log.entries.items()
            ),
            frozenset(
                (i, frozenset(a.answers.items())) for i, a in core.coordinator.attempts.items()
            ),
            frozenset((i, p.request, frozenset(p.votes)) for i, p in core.voting.proposals.items()),
            frozenset(
                (i, r.ballot, r.stage, frozenset(r.reports.items()), frozenset(r.validated.items()))
                for i, r in core.recoveries.running.items()
            ),
            frozenset(core.recoveries._supporters.items()),
            tuple(core.log.conflicts.highest),
        )


class Known(NamedTuple):
    """A state of one replica, and what can be said of it without looking again."""

    saved: bytes
    value: str
    committed: dict[int, Any]


class Node(NamedTuple):
    """A state of all: everybody's, what was ever sent, and what may still happen."""

    lives: tuple[int, ...]
    sent: int
    """A bit for each message: it may arrive at any time, again and again, or never."""
    asked: int
    recoveries: int
    crashes: int


RESTART: Final = "restart"


class Move(NamedTuple):
    """One thing that may happen to one replica."""

    place: int
    event: tuple[int] | int | str
    """A message by its number, an instance that is taken care of, a command that is asked for, or `RESTART`."""
    is_saved: bool = True
    """Or it crashes before the fsync."""


class Broken(Exception):
    """A rule does not hold; with the steps that led there."""


class Exploration:
    """All that follows from one beginning."""

    def __init__(
        self,
        core: type[EPaxos] = EPaxos,
        *,
        members: int = 3,
        asks: tuple[tuple[str, int], ...] = (("a", 1), ("b", 2)),
        recoveries: int = 2,
        crashes: int = 1,
    ) -> None:
        """`asks`: which command is asked for at which replica, in this order."""
        self._core, self._members, self._asks = core, members, asks
        self._commands = "".join(name for name, _ in asks)
        self._known: list[Known] = []
        self._ids: dict[Any, int] = {}
        self._messages: list[tuple[int, int, Any]] = []
        self._message_ids: dict[Any, int] = {}
        self._to: list[int] = [0] * members
        """By replica, the messages to it."""
        self._steps: dict[tuple[int, Any, bool], tuple[int, int]] = {}
        self._inert: dict[int, int] = {}
        """By state of a replica, the messages that change nothing there."""
        self.calls = 0
        lives = tuple(
            self._note(Life(core, me, members, self._commands, [])) for me in range(1, members + 1)
        )
        self.first = Node(lives, 0, 0, recoveries, crashes)

    def _note(self, life: Life) -> int:
        mark = int(life.core._context.me), life.fingerprint()
        found = self._ids.get(mark)
        if found is None:
            found = self._ids[mark] = len(self._known)
            self._known.append(Known(pickle.dumps(life), life.value(), life.committed()))
        return found

    def _step(self, life: int, event: Any, *, is_saved: bool = True) -> tuple[int, int]:  # noqa: ANN401
        """The state after it, and what was sent."""
        place = life, event, is_saved
        found = self._steps.get(place)
        if found is None:
            self.calls += 1
            now: Life = pickle.loads(self._known[life].saved)
            before = list(now.records)
            what = event
            if isinstance(event, tuple):  # a message by its number
                sender, _, message = self._messages[event[0]]
                what = Received(ReplicaId(sender), message)
            elif isinstance(event, str):
                what = None if event == RESTART else Propose(command(event))
            sent = [] if what is None else now.carry_out(what, is_saved=is_saved)
            if what is None or not is_saved:
                me = int(now.core._context.me)
                now = Life(self._core, me, self._members, self._commands, before)
                now.execute_what_is_known()
            posted = 0
            for message in sent:
                posted |= self._post(message)
            found = self._steps[place] = self._note(now), posted
        return found

    def _post(self, message: tuple[int, int, Any]) -> int:
        found = self._message_ids.get(message)
        if found is None:
            found = self._message_ids[message] = len(self._messages)
            self._messages.append(message)
            self._to[message[1] - 1] |= 1 << found
        return 1 << found

    def after(self, node: Node) -> Iterator[tuple[Any, Node]]:
        """Each step that is possible, and the state behind it."""
        for move in self._moves(node):
            life = node.lives[move.place]
            to, more = self._step(life, move.event, is_saved=move.is_saved)
            if isinstance(move.event, tuple) and move.is_saved:
                if to == life and not more:
                    self._inert[life] = self._inert.get(life, 0) | 1 << move.event[0]
                if to == life and not more & ~node.sent:
                    continue
            yield self._named(move), self._behind(node, move)

    def walk(self, random: Random, steps: int) -> Node:
        """Some of the steps that are possible, one after the other; most of them are messages.

        Raises:
            Broken: a rule does not hold after one of them.
        """
        node, way = self.first, []
        hear = list(range(self._members))
        arrived: set[int] = set()
        for _ in range(steps):
            if random.random() < 0.05:  # a while in which some hear nothing
                hear = random.sample(range(self._members), random.randint(2, self._members))
            kinds: dict[str, list[Move]] = {"arrives": [], "again": [], "crashes": [], "other": []}
            for move in self._moves(node):
                if not isinstance(move.event, tuple):
                    kinds["other"].append(move)
                elif not move.is_saved:
                    kinds["crashes"].append(move)
                elif move.place in hear:
                    kinds["again" if move.event[0] in arrived else "arrives"].append(move)
            (kind,) = random.choices(list(kinds), (88, 2, 2, 8))
            if not kinds[kind]:
                continue
            chosen = random.choice(kinds[kind])
            if isinstance(chosen.event, tuple):
                arrived.add(chosen.event[0])
            node = self._behind(node, chosen)
            way.append(str(self._named(chosen)))
            wrong = self.check(node)
            if wrong:
                raise Broken("\n".join([*way, wrong]))
        return node

    def _moves(self, node: Node) -> Iterator[Move]:
        lives, sent, asked, recoveries, crashes = node
        if asked < len(self._asks):
            name, member = self._asks[asked]
            yield Move(member - 1, name)
        for place, life in enumerate(lives):
            waiting = sent & self._to[place] & ~self._inert.get(life, 0)
            while waiting:
                bit = waiting & -waiting
                waiting ^= bit
                number = bit.bit_length() - 1
                yield Move(place, (number,))
                if crashes:
                    yield Move(place, (number,), is_saved=False)
            if crashes:
                yield Move(place, RESTART)
            if recoveries:
                for instance in self._instances(node):
                    if instance not in self._known[life].committed:
                        yield Move(place, instance)

    def _behind(self, node: Node, move: Move) -> Node:
        """The state after one step."""
        place, event, is_saved = move
        to, more = self._step(node.lives[place], event, is_saved=is_saved)
        return Node(
            lives=(*node.lives[:place], to, *node.lives[place + 1 :]),
            sent=node.sent | more,
            asked=node.asked + (isinstance(event, str) and event != RESTART),
            recoveries=node.recoveries - isinstance(event, int),
            crashes=node.crashes - (event == RESTART or not is_saved),
        )

    def _named(self, move: Move) -> Any:  # noqa: ANN401 - for people
        match move.event:
            case (number,):
                end = () if move.is_saved else ("and a crash before the fsync",)
                return (*self._messages[number], *end)
            case int(instance):
                return f"{move.place + 1} takes care of {instance}"
            case _:
                return f"{move.event} at {move.place + 1}"

    def _instances(self, node: Node) -> list[int]:
        began: dict[int, int] = {}
        for _, member in self._asks[: node.asked]:
            began[member] = began.get(member, 0) + 1
        return [
            instance_at(member - 1, number + 1)
            for member, count in began.items()
            for number in range(count)
        ]

    def values(self, node: Node) -> list[str]:
        """What each replica has executed."""
        return [self._known[life].value for life in node.lives]

    def check(self, node: Node) -> str:
        """What is wrong in a state; empty when nothing is."""
        states = [self._known[life] for life in node.lives]
        for one in states:
            for other in states:
                if not (one.value.startswith(other.value) or other.value.startswith(one.value)):
                    return f"one has executed {one.value!r}, another {other.value!r}"
                for instance, value in one.committed.items():
                    if other.committed.get(instance, value) != value:
                        return f"{instance} is {value} and {other.committed[instance]}"
        return ""

    def run(self, depth: int, *, seconds: float = 1e9) -> Iterator[tuple[int, int]]:
        """By depth, how many states were reached that were not before.

        Raises:
            Broken: with the shortest schedule that breaks a rule.
        """
        begun = time.perf_counter()
        seen = {hash(self.first)}
        level: list[tuple[Node, Any]] = [(self.first, None)]
        for steps in range(1, depth + 1):
            found: list[tuple[Node, Any]] = []
            for node, way in level:
                for what, after in self.after(node):
                    mark = hash(after)
                    if mark in seen:
                        continue
                    seen.add(mark)
                    wrong = self.check(after)
                    if wrong:
                        raise Broken("\n".join([*_told(way), str(what), wrong]))
                    found.append((after, (what, way)))
                if time.perf_counter() - begun > seconds:
                    return
            level = found
            yield steps, len(found)


def _told(way: Any) -> list[str]:  # noqa: ANN401
    steps: list[str] = []
    while way is not None:
        what, way = way
        steps.append(str(what))
    return steps[::-1]


def walks(seeds: Iterable[int], *, members: int, core: type[EPaxos] = EPaxos) -> int:
    """Schedules of four commands by chance; how many were executed, each counted at each replica.

    Raises:
        Broken: with the schedule that breaks a rule.
    """
    executed = 0
    for seed in seeds:
        exploration = Exploration(
            core,
            members=members,
            asks=(("a", 1), ("b", 2), ("c", 3), ("d", 1)),
            recoveries=6,
            crashes=2,
        )
        executed += len("".join(exploration.values(exploration.walk(Random(seed), 150))))
    return executed


def main() -> None:
    """Print how many states there are at each depth."""
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawTextHelpFormatter
    )
    parser.add_argument("--depth", type=int, default=12)
    parser.add_argument("--recoveries", type=int, default=2)
    parser.add_argument("--crashes", type=int, default=1)
    parser.add_argument(
        "--one-coordinator", action="store_true", help="both commands at one replica"
    )
    parser.add_argument("--members", type=int, default=3)
    parser.add_argument("--walks", type=int, default=0)
    chosen = parser.parse_args()
    if chosen.walks:
        executed = walks(range(chosen.walks), members=chosen.members)
        sys.stdout.write(f"{chosen.walks:,} schedules, {executed:,} commands executed\n")
        return
    asks = (("a", 1), ("b", 1 if chosen.one_coordinator else 2))
    exploration = Exploration(asks=asks, recoveries=chosen.recoveries, crashes=chosen.crashes)
    begun, total = time.perf_counter(), 1
    for depth, states in exploration.run(chosen.depth):
        total += states
        spent = time.perf_counter() - begun
        sys.stdout.write(
            f"{depth:3} {states:12,} new, {total:12,} in all, {spent:7.1f} s, "
            f"{exploration.calls:,} calls\n"
        )
        sys.stdout.flush()


if __name__ == "__main__":
    main()

"""Members of a replicated object with their real callers and machines, on a list instead of consensus."""

from collections import deque
from random import Random

from gong.node.core.interface import Propose
from gong.node.replicated.caller import Call, Caller
from gong.node.replicated.calls import Calls
from gong.node.replicated.machine import CHECKPOINT, ObjectMachine
from gong.node.replicated.offers import Roster
from gong.node.replicated.state import ObjectState


class LogMember:
    def __init__(self, kind, types, seed, roster, caches):
        self.calls = Calls(kind, types)
        initial = kind()
        self.state = ObjectState(self.calls, roster=roster, declared_caches=caches)
        self.caller = Caller(self.state, initial, Random(seed), repeat_s=1)
        self.machine = ObjectMachine(self.state, self.caller, is_recent=lambda _: True)


class Log(dict):
    """The running members by id. Use it under Trio."""

    def __init__(self, kind, types=(), size=3):
        self.ids = tuple(range(1, size + 1))
        self.snapshots = {}
        self._slots, self._inbox, self._outcomes = [], deque(), {}
        for me in self.ids:
            self.start(me, kind, types)

    def start(self, me, kind, types=(), caches=()):
        """Start a member from its last snapshot, and replay the log."""
        self.stop(me)
        roster = Roster(me, lambda: self.ids)
        member = LogMember(kind, types, f"{me} {len(self._slots)}", roster, caches)
        member.state.before_restart = self._outcomes.get(me, (0, 0))
        if me in self.snapshots:
            *_, state = member.machine.decode(self.snapshots[me])
            member.machine.restore(state)
        self._catch_up(member)
        self[me] = member
        member.caller.route(lambda event: self._inbox.append((member, event)))
        self._settle()

    def declare_absent(self, *members):
        next(iter(self.values())).caller.declare_absent(members)
        self._settle()

    def resume(self, me, member):
        """Continue a member that `pop` has paused."""
        self._catch_up(member)
        self[me] = member
        self._settle()

    def stop(self, me):
        if (member := self.pop(me, None)) is not None and member.state.is_trusted:
            self._outcomes[me] = member.state.version, member.state.outcomes

    def save(self, me):
        machine = self[me].machine
        self.snapshots[me] = b"".join(machine.encode(machine.capture()))

    def begin(self, me, method, *arguments, **named):
        member = self[me]
        body = member.calls.encode(method, arguments, named)
        call = Call(body, method in member.calls.read_only, lambda: None, deadline=0)
        member.caller.submit(call)
        self._settle()
        return call

    def call(self, me, method, *arguments, **named):
        call = self.begin(me, method, *arguments, **named)
        self[me].caller.give_up(0, lambda: "it is late")
        return self[me].calls.result(call.result())

    def digests(self):
        """Compare the members, and return the digests of those that have one."""
        self._inbox.append((None, Propose(CHECKPOINT)))
        self._settle()
        return {member.machine.digest() for member in self.values() if member.machine.point(1)}

    def _settle(self):
        while self._inbox:
            sender, event = self._inbox.popleft()
            if type(event) is Propose:
                self._slots.append((event.command,))
                for member in self.values():
                    self._catch_up(member)
            else:
                sender.machine.read(event.query)
            for member in self.values():
                if member.state.shortage.obstacle():
                    member.caller.repeat_overdue()  # as the next tick would

    def _catch_up(self, member):
        for commands in self._slots[member.machine.executed_upto :]:
            member.machine.execute_slot(member.machine.executed_upto + 1, commands)

"""Work out whether an annotation without a fault ID begins a fault or ends one.

A nemesis's result is an observation, so it counts first: Jepsen's partitioner and its killer both
have an action named `start`. Otherwise the first or the last word of the name decides, and the other
words are the subject, as in `stop-partition` and `quorum-pause`. Whatever is left has no meaning,
and is shown as a single event.

The subject of a kill may be a program, as in `kill-master`, or only a choice of nodes, as in
`kill-leader`. The `Vocabulary` of a history tells them apart: a program has both a fault and a healing.
"""

from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Final, NamedTuple

from gong.harness.timeline.declared import CRASHES, PAUSES, family_of, words_of
lazy from gong.harness.timeline.results import by_node, keywords_in, processes_in

_OPENING: Final = {
    **dict.fromkeys(CRASHES, "crash"),
    **dict.fromkeys(PAUSES, "pause"),
    **dict.fromkeys(("block", "cut", "isolate", "partition"), "partition"),
    **dict.fromkeys(("bump", "skew", "strobe"), "clock"),
    **dict.fromkeys(("break", "clog", "corrupt", "delay", "drop", "duplicate", "fill"), ""),
    **dict.fromkeys(("flaky", "lose", "reorder", "slow"), ""),
}
"""The effect that each opening word has, if it has one that some closing word undoes."""
_CLOSING: Final = {
    **dict.fromkeys(("restart", "start", "recover", "join"), "crash"),
    **dict.fromkeys(("resume", "continue", "cont", "thaw", "unpause"), "pause"),
    **dict.fromkeys(("heal", "restore", "reset", "repair", "reconnect", "unblock", "fast"), ""),
    **dict.fromkeys(("stop", "end"), ""),
}
"""The effect that each closing word undoes. The others end the faults that their subject names."""
_BEGUN: Final = {":isolated": "partition", ":killed": "crash", ":paused": "pause"}
_UNDONE: Final = {
    ":network-healed": "partition",
    **dict.fromkeys((":started", ":restarted", ":already-running"), "crash"),
    ":resumed": "pause",
}
"""The keywords in the results of Jepsen's own nemeses."""
_OF_PROGRAMS: Final = ("crash", "pause")
"""The effects that concern one program. A network or a clock is healed for all of them."""
_SERVERS: Final = ("cluster", "db", "node", "nodes", "server", "servers")
_ANY_PROGRAM: Final = ("", "all", *_SERVERS)
_WHOLE_NODE: Final = ("", "node", "nodes")
_KINDS: Final = {"crash": "kill", "pause": "pause", "partition": "partition"}
UNNAMED: Final = "fault"
"""The subject of a plain `start` and a plain `stop`."""


class Opening(NamedTuple):
    """A fault begins."""

    kind: str
    effect: str
    subject: str
    """The name by which a closing word refers to it."""
    program: str = ""
    """The words of the action's name other than its verb."""
    processes: frozenset[str] = frozenset()
    """The processes that the action's result names."""


class Closing(NamedTuple):
    """The faults with this effect end, and so do those whose subject contains this one."""

    effect: str = ""
    subject: str | None = None
    program: str = ""
    processes: frozenset[str] = frozenset()


@dataclass(slots=True)
class Vocabulary:
    """What the actions of one role do anywhere in a history."""

    names: set[str] = field(default_factory=set)
    hit: set[tuple[str, str]] = field(default_factory=set)
    healed: set[tuple[str, str]] = field(default_factory=set)
    """The effect and the program of each fault, and of each healing."""
    stopped: set[str] = field(default_factory=set)
    """The subjects for which `stop` is the fault, and `start` the healing."""
    unclear: set[str] = field(default_factory=set)
    """The subjects for which that may be so, or the reverse."""
    _started: set[str] = field(default_factory=set)
    _harmful: set[str] = field(default_factory=set)
    """The subjects that a `start` has named, and those for which its result showed a fault."""

    def learn(self, name: str, result: object) -> None:
        """Take note of an action."""
        self.names.add(name)
        self._learn_direction(name, result)
        for meaning in meanings_of(name, result, Vocabulary()):
            known = self.healed if isinstance(meaning, Closing) else self.hit
            known.add((meaning.effect, meaning.program))

    def _learn_direction(self, name: str, result: object) -> None:
        """`stop-node` begins a fault and `stop-partition` ends one. Other subjects may be either."""
        verb, subject = _verb_and_subject(name, has_result=result is not None)
        keywords = {*keywords_in(result)}
        if verb == "start":
            self._started.add(subject)
            if keywords & _BEGUN.keys():
                self._harmful.add(subject)
        if subject in self._harmful:
            self.stopped.discard(subject)
            self.unclear.discard(subject)
            return
        if verb != "stop" or family_of(name) != "other" or keywords & _UNDONE.keys():
            return
        # A fault cannot end on a node before it has begun.
        is_first = subject not in self._started and bool(by_node(result))
        if subject in _SERVERS or (is_first and ":stopped" in keywords):
            self.stopped.add(subject)
            self.hit.add(("crash", subject))
        elif is_first and subject:
            self.unclear.add(subject)

    def can_heal(self, effect: str) -> bool:
        """Return whether any action may undo this effect."""
        return any(undone in (effect, "") for undone, _ in self.healed)

    def is_restart(self, program: str) -> bool:
        """Return whether the `start` of this program can only be a restart, and never a fault."""
        if program in self.stopped:
            return True
        return ("crash", program) in self.hit and (bool(program) or "stop" not in self.names)

    def is_same_program(self, first: Opening, second: Opening) -> bool | None:
        """Return whether two faults hit the same program, or None if the history does not show that."""
        if first.processes and second.processes:
            return bool(first.processes & second.processes)
        programs = {first.program, second.program}
        if len(programs) == 1 or programs <= {*_WHOLE_NODE}:
            return True
        are_programs = all((each.effect, each.program) in self.healed for each in (first, second))
        return False if are_programs and programs.isdisjoint(_ANY_PROGRAM) else None

    def ends(self, closing: Closing, fault: Opening) -> bool:
        """Return whether a healing ends a fault that is in place on its nodes."""
        if closing.processes and fault.processes and not closing.processes & fault.processes:
            return False
        if closing.subject is not None and _is_part(closing.subject, fault.subject):
            return True
        if not closing.effect or closing.effect != fault.effect:
            return False
        if fault.effect not in _OF_PROGRAMS or closing.program == fault.program:
            return True
        if closing.program in _WHOLE_NODE and fault.program in _WHOLE_NODE:
            return True
        if closing.program and _is_part(closing.program, fault.program):
            return True
        has_own_fault = (closing.effect, closing.program) in self.hit
        has_own_healing = (fault.effect, fault.program) in self.healed
        if closing.program in _ANY_PROGRAM:
            return not (has_own_fault and has_own_healing)
        return not (has_own_fault or has_own_healing)


def _is_part(part: str, whole: str) -> bool:
    return not part or {*words_of(part)} <= {*words_of(whole)}


def is_fault(name: str) -> bool:
    """Return whether a name begins with a word that opens or closes a fault."""
    verb = words_of(name)[0]
    return verb in _OPENING or verb in _CLOSING


def opening_of(name: str) -> Opening:
    """Describe an action that is known to begin a fault."""
    return Opening(name, _OPENING.get(words_of(name)[0], ""), name)


def meanings_of(name: str, result: object, known: Vocabulary) -> Iterator[Opening | Closing]:
    """Yield what an action may mean. The first meaning that fits the faults in place applies.

    `result` is the value of the action's completion, or None if it has no separate one.
    """
    verb, subject = _verb_and_subject(name, has_result=result is not None)
    keywords, processes = [*keywords_in(result)], processes_in(result)
    begun = next((_BEGUN[word] for word in keywords if word in _BEGUN), "")
    undone = next((_UNDONE[word] for word in keywords if word in _UNDONE), "")
    named = subject or (UNNAMED if verb in ("start", "stop", "end") else "")
    if begun and undone:
        return  # the action has restarted what it killed
    if begun:
        kind = (subject or _KINDS[begun]) if verb == "start" else name
        yield Opening(kind, begun, named if verb == "start" else name, subject, processes)
    elif undone:
        yield Closing(undone, named if verb in ("stop", "end") else None, subject, processes)
    elif verb in _OPENING:
        yield Opening(name, _OPENING[verb], name, subject)
    elif verb == "stop" and subject in known.stopped:
        yield Opening(name, "crash", name, subject)
    elif verb in ("start", "stop") and subject in known.unclear and not known.is_restart(subject):
        return
    elif verb == "start":
        is_restart = known.is_restart(subject)
        if is_restart or family_of(name) == "other":
            yield Closing("crash", program=subject)
        if not is_restart:
            yield opening_of(named)
    elif verb == "stop" and subject and ("crash", subject) in known.hit & known.healed:
        # Beside `kill-master` and `start-master`, `stop-master` stops that program.
        yield Opening(name, "crash", name, subject)
    elif verb in _CLOSING:
        if (verb, subject) == ("reset", ""):
            yield Closing("clock")
        yield Closing(_CLOSING[verb], None if _CLOSING[verb] else named, subject)


def needs_nodes(meaning: Opening | Closing) -> bool:
    """Return whether an action does nothing unless it reaches some node."""
    return meaning.effect in _OF_PROGRAMS


def _verb_and_subject(name: str, *, has_result: bool) -> tuple[str, str]:
    """`partition-stop` ends a fault, so a closing word counts before an opening one."""
    words = words_of(name)
    last, before = words[-1], "-".join(words[:-1])
    # gong's own runs note events such as `failed-to-start`.
    if last in _CLOSING and (last != "start" or has_result):
        return last, before
    if is_fault(name):
        return words[0], "-".join(words[1:])
    return (last, before) if last in _OPENING else ("", "")

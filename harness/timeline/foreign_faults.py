"""Translate the annotations of other tools, and the marks of a test, into bands.

Such a history may also have annotations with `starts` and `ends`, which `bands` describes.

The user can name further pairs, and `actions` interprets the remaining annotations by their results
and their names. An annotation without a target closes every matching band, except that a general heal
leaves a killed replica down until its own restart, if it has one. Any other annotation is a single
event, and `leader` annotations mark the start of a leadership. An action that did not happen is a
single event too: it opens no band, and closes none. The restart of a killed program also ends its pause.

Jepsen names the faults of a system with several roles `[role fault]`, which gong reads as `db kill`.
The faults of one role never close those of another, and the role becomes part of the target.
"""

from collections import Counter, defaultdict
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from math import inf
from typing import Final

from msgspec import UNSET, structs

from gong.harness.timeline.bands import (
    CLUSTER,
    LEADERS,
    NO_EVENTS,
    NO_LEADERS,
    Band,
    Collector,
    Faults,
    Mark,
    detail_of,
    node_number,
    nodes_of,
    target_of,
)
lazy from gong.harness.formatting.text import detail_text
lazy from gong.harness.timeline.actions import (
    Closing,
    Opening,
    Vocabulary,
    is_fault,
    meanings_of,
    needs_nodes,
    opening_of,
)
lazy from gong.harness.timeline.declared import words_of
lazy from gong.harness.timeline.results import (
    Miss,
    by_node,
    is_node,
    keywords_in,
    lacks_result,
    listed_nodes,
    miss_of,
    modernized,
    victims_in,
)
lazy from gong.history import Event, Invocation

Pairs = Mapping[str, str | None]
"""The name of the annotation that ends each fault, or None if the fault is a single action."""

_ALL: Final = ":all"
"""Jepsen's name for all nodes."""


def read_faults(annotations: Iterable[Event], pairs: Pairs | None = None) -> Faults:
    """Sort annotations into bands, events and leaders; those without a time are left out."""
    actions = [*_actions(annotations)]
    reader = _Translator(pairs or {}, actions)
    for event, completion in actions:
        assert event.f is not None
        assert event.time is not None
        reader.read(event, completion, name=event.f, time=event.time)
    return reader.finish()


def _actions(annotations: Iterable[Event]) -> Iterator[tuple[Event, Event | None]]:
    """Yield each annotation that is no completion, with its completion if it has one."""
    events: list[Event] = []
    completions: dict[int, Event] = {}
    invoked: dict[tuple[object, str], int] = {}
    for event in annotations:
        if event.time is None or event.f is None or event.f in NO_EVENTS:
            continue
        if isinstance(event, Invocation):
            invoked[event.process, event.f] = len(events)
        elif (place := invoked.pop((event.process, event.f), None)) is not None:
            completions[place] = structs.replace(event, value=modernized(event.value))
            continue
        events.append(event)
    return ((event, completions.get(place)) for place, event in enumerate(events))


@dataclass(slots=True, eq=False)
class _Open:
    """A band that nothing has ended yet."""

    band: Band
    opening: Opening
    nodes: set[str]
    """The nodes on which it is still in place. There are none if it concerns the whole cluster."""


class _Translator(Collector):
    """Reads the annotations of one history, in their order."""

    def __init__(self, pairs: Pairs, actions: Sequence[tuple[Event, Event | None]]) -> None:
        super().__init__()
        self._pairs = pairs
        self._vocabularies = defaultdict[str, Vocabulary](Vocabulary)
        actions_by_word = defaultdict[str, set[str]](set)
        for event, completion in actions:
            role, f = _role_and_fault(str(event.f))
            self._vocabularies[role].learn(f, result := _result_of(completion))
            if isinstance(result, str) and len(result.split()) == 1:
                actions_by_word[result].add(f)
        self._nodes = {word for word, names in actions_by_word.items() if len(names) > 1}
        """The words that several actions return, as a kill and a restart return their node."""
        counts = Counter(event.process for event, _ in actions)
        completing = {event.process for event, completion in actions if completion is not None}
        self._only_invoking = {process for process in counts if counts[process] > 1} - completing
        """The processes that never record a completion, so that a missing one means nothing."""
        self._open_by_role = defaultdict[str, list[_Open]](list)
        self._possible = defaultdict[str, dict[int, Opening]](dict)
        """For each role, the faults that may be in place, by the position of their mark."""
        self._roles: list[tuple[Band, str]] = []
        """The bands that belong to a role."""
        self._closing: set[str] = set()
        """The names that have closed a band. A `start` that restarts nodes never opens one."""
        self._completed = 0
        """When the action that is being read completed."""

    def read(self, event: Event, completion: Event | None, *, name: str, time: int) -> None:
        """Interpret the next annotation."""
        role, f = _role_and_fault(name)
        target, detail = _target_and_detail(event, completion, self._nodes)
        value = event.value if isinstance(event.value, Mapping) else {}
        band = Band(kind=f, target=target or CLUSTER, start=time, detail=detail, value=value)
        band.in_place = None if completion is None else completion.time
        self._completed = band.in_place or time
        mark = Mark(f=name, target=band.target, time=time, detail=detail)
        if "starts" in value:
            self._open(band, opening_of(f), role)
        elif f in LEADERS or f == NO_LEADERS:
            self._read_leader(band, target)
        elif "ends" in value:
            ended = _with_id(value["ends"], target, self._open_by_role[role])
            for each in ended:
                each.band.results = value
                self._close(each, role, time)
            self._faults.marks += [] if ended else [replace(mark, is_healing=True)]
        elif missed := self._missed(mark, event, completion):
            self._add_missed(missed, _result_of(completion))
        elif name in self._pairs or name in self._pairs.values():
            self._follow_pairs(band, mark, role)
        else:
            result = _result_of(completion)
            band.is_unconfirmed = lacks_result(event, completion) and not nodes_of(band)
            self._interpret(band, mark, role, result, is_for_all=target_of(event) == _ALL)

    def finish(self) -> Faults:
        """Return what the annotations have said."""
        for band, role in self._roles:
            band.target = role if band.target == CLUSTER else f"{role} {band.target}"
        return super().finish()

    def _missed(self, mark: Mark, event: Event, completion: Event | None) -> Mark | None:
        """Return the mark of an action that did not happen, and None for any other."""
        role, f = _role_and_fault(mark.f)
        meanings = [*meanings_of(f, _result_of(completion), self._vocabularies[role])]
        # Without a completion, the value is an argument, which says nothing about the outcome.
        last = completion or structs.replace(event, value=UNSET)
        miss = miss_of(last)
        if isinstance(last, Invocation) and event.process not in self._only_invoking:
            miss = Miss.UNFINISHED
        if miss is None and last.value in ({}, []) and meanings and needs_nodes(meanings[-1]):
            miss = Miss.NO_NODE
        if miss is None:
            return None
        is_healing = bool(meanings) and isinstance(meanings[-1], Closing)
        is_healing = mark.f not in self._pairs and (is_healing or mark.f in self._pairs.values())
        cause = mark.detail if last.error is None else detail_text(last.error)
        return replace(mark, detail=cause, is_healing=is_healing, miss=miss)

    def _add_missed(self, mark: Mark, result: object) -> None:
        """List an action that does not count. If it may be a fault, it lasts until its healing."""
        role, f = _role_and_fault(mark.f)
        if mark.may_be_fault:
            meanings = meanings_of(f, result, self._vocabularies[role])
            opening = next((each for each in meanings if isinstance(each, Opening)), None)
            if mark.f in self._pairs:
                opening = opening_of(mark.f) if self._pairs[mark.f] else None
            is_single_action = mark.f in self._pairs and not opening
            mark = replace(mark, until=self._completed if is_single_action else inf)
            if opening:
                self._possible[role][len(self._faults.marks)] = opening
        self._faults.marks.append(mark)

    def _end_possible(self, role: str, ends: Callable[[Mark, Opening], bool]) -> None:
        marks, possible = self._faults.marks, self._possible[role]
        for place in [place for place in possible if ends(marks[place], possible[place])]:
            marks[place] = replace(marks[place], until=self._completed)
            del possible[place]

    def _follow_pairs(self, band: Band, mark: Mark, role: str) -> None:
        """Read an annotation that the user has named. It may end one fault and begin another."""
        self._end_possible(role, lambda other, _: self._pairs.get(other.f) == mark.f)
        ended = [
            (each, its_role)
            for its_role, opened in self._open_by_role.items()
            for each in opened
            if self._pairs.get(each.opening.subject) == mark.f
        ]
        for each, its_role in ended:
            self._close(each, its_role, mark.time)
            self._end_pauses(each, each.nodes, set(), its_role, mark.time)
        if mark.f in self._pairs:
            opened = self._open(band, opening_of(band.kind)._replace(subject=mark.f), role)
            if self._pairs[mark.f] is None:
                self._close(opened, role, self._completed)
                self._end_pauses(opened, opened.nodes, set(), role, self._completed)
        elif not ended:
            self._faults.marks.append(replace(mark, is_healing=True))

    def _interpret(
        self, band: Band, mark: Mark, role: str, result: object, *, is_for_all: bool
    ) -> None:
        """Read an annotation by its result and its name."""
        for meaning in meanings_of(band.kind, result, self._vocabularies[role]):
            if isinstance(meaning, Closing):
                if self._heal(meaning, nodes_of(band), result, role, mark.time):
                    self._closing.add(mark.f)
                    return
                mark = replace(mark, is_healing=True)
            elif not (mark.is_healing and (is_for_all or mark.f in self._closing)):
                band.kind, band.effect = meaning.kind, meaning.effect
                self._open_unless_repeated(band, meaning, role)
                return
        self._faults.marks.append(mark)

    def _heal(
        self, closing: Closing, nodes: set[str], result: object, role: str, time: int
    ) -> bool:
        """End the matching faults on these nodes, or on all. Return whether there were any."""

        def ends(opening: Opening, hit: set[str]) -> bool:
            return (
                self._vocabularies[role].ends(closing, opening)
                and opening.subject not in self._pairs
                and (not nodes or not hit or bool(nodes & hit))
            )

        self._end_possible(role, lambda mark, opening: ends(opening, nodes_of(mark)))
        found = [each for each in self._open_by_role[role] if ends(each.opening, each.nodes)]
        healed = [(each, each.nodes & nodes or each.nodes or nodes) for each in found]
        for each in found:
            if closing.subject == "" and not nodes and each.opening.effect == "crash":
                each.band.heal, each.band.healed = time, self._completed
            else:
                self._close_on(each, nodes, role, time)
        for each, its_nodes in healed:
            replaced = _replaced(each, its_nodes, result) if closing.effect == "crash" else set()
            self._end_pauses(each, its_nodes, replaced, role, time)
        return bool(found)

    def _end_pauses(
        self, fault: _Open, nodes: set[str], replaced: set[str], role: str, time: int
    ) -> None:
        """If a crash has ended on these nodes, end their pauses, because a new process is not paused.

        That is certain only for the same program on the `replaced` nodes. Any other pause that the
        crash may have hit stays open, but is no longer certain.
        """
        if fault.opening.effect != "crash":
            return
        for each in [*self._open_by_role[role]]:
            if each.opening.effect != "pause" or "starts" in each.band.value:
                continue
            is_same = self._vocabularies[role].is_same_program(fault.opening, each.opening)
            hit = nodes & each.nodes
            if is_same is False or (nodes and each.nodes and not hit):
                continue
            if is_same and hit and hit <= replaced and each.opening.subject not in self._pairs:
                self._close_on(each, hit, role, time)
            else:
                each.band.certain_until = min(each.band.certain_until, time)

    def _open(self, band: Band, opening: Opening, role: str) -> _Open:
        opened = _Open(band, opening, nodes_of(band))
        self._open_by_role[role].append(opened)
        self._add_band(band)
        if role:
            self._roles.append((band, role))
        return opened

    def _open_unless_repeated(self, band: Band, opening: Opening, role: str) -> None:
        """Open a band, unless the same fault is already in place on the same target."""
        opened = self._open_by_role[role]
        for each in opened:
            if (each.band.kind, each.band.target) == (band.kind, band.target):
                if each.band.heal is not None:  # no restart followed, so the general heal ended it
                    opened.remove(each)
                    break
                if each.nodes != nodes_of(band) or each.opening.processes != opening.processes:
                    continue
                # A nemesis may cut other links, bump a clock again, or kill a node that has
                # restarted by itself.
                is_down = needs_nodes(opening) and self._vocabularies[role].can_heal(band.effect)
                if band.in_place is None or (each.nodes and is_down):
                    return
        self._open(band, opening, role)

    def _close_on(self, opened: _Open, nodes: set[str], role: str, time: int) -> None:
        """End a fault on these nodes, or on all. Its band lasts until no node is left."""
        if nodes and opened.nodes - nodes:
            opened.nodes = opened.nodes - nodes
        else:
            self._close(opened, role, time)

    def _close(self, opened: _Open, role: str, time: int) -> None:
        opened.band.end, opened.band.healed = time, self._completed
        self._open_by_role[role].remove(opened)


def _replaced(crash: _Open, nodes: set[str], result: object) -> set[str]:
    """Return the nodes on which a restart with this result has certainly started a new process."""
    if "kill" not in words_of(crash.band.kind):  # a paused process cannot shut down on request
        return set()
    parts = {node_number(node): part for node, part in by_node(result).items()}
    killed = nodes & nodes_of(crash.band)
    return {n for n in killed if ":already-running" not in keywords_in(parts.get(n, result))}


def _result_of(completion: Event | None) -> object:
    """A completion without a value still shows that a nemesis has recorded the action."""
    return None if completion is None else completion.value or ""


def _role_and_fault(name: str) -> tuple[str, str]:
    """Split `db kill` or `kill db` into `db` and `kill`. Any other name has the role ""."""
    parts = name.split(" ")
    if len(parts) == 2:
        for role, f in parts, parts[::-1]:
            if is_fault(f) and not is_fault(role):
                return role, f
    return "", name


def _with_id(fault: object, target: str | None, opened: list[_Open]) -> list[_Open]:
    """Return the bands of the fault with this ID: that of the target, or else all of them."""
    found = [each for each in opened if each.band.value.get("starts") == fault]
    return [each for each in found if each.band.target == target] or found


def _target_and_detail(
    event: Event, completion: Event | None, known: set[str]
) -> tuple[str | None, str]:
    """Take the target of an action from its completion, if the invocation did not name a node.

    Jepsen invokes a kill or a pause with a choice such as `:one`, and returns a result for each node.
    A string as the result may also be a remark, so it must be a `known` node, or look like one.
    """
    target, detail = target_of(event), detail_of(event)
    if completion is None or not (target is None or target.startswith(":")):
        return target, detail
    if isinstance(completion.value, Mapping) and (named := target_of(completion)) is not None:
        return named, detail_of(completion)
    if nodes := victims_in(completion.value):
        return ", ".join(nodes), detail or detail_of(completion)
    if nodes := listed_nodes(completion.value) or listed_nodes(event.value):
        return ", ".join(nodes), ""
    if target is None and (named := target_of(completion)) and not named.startswith(":"):
        if completion.node or named in known or is_node(node_number(named)):
            return named, detail_of(completion)
        return None, detail or named
    return target, detail or detail_of(completion)

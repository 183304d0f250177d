"""Work out which requests a failure is about, and which calls between services concern them.

The services send no trace IDs, so there are two clues: a call mentions the ID of a request, or a
service makes it while serving that request and waiting for nothing else on its behalf.
"""

import re
from collections import Counter, defaultdict
from collections.abc import Collection, Hashable, Iterable, Iterator, Sequence
from dataclasses import dataclass
from math import inf
from typing import Final

from gong.harness.cluster.calls.journal import CLIENT, Exchange
from gong.history import History, Operation, Outcome

SUBJECTS_MAX: Final = 3
_SHARING_MAX: Final = 5
"""A value that more requests of one kind have, such as a quantity, is not an ID."""
_FIELDS_MAX, _ID_LENGTH_MAX = 8, 80
_LONG_POLL: Final = 20_000_000
_COMMIT: Final = re.compile(r"(?i)(COMMIT|ROLLBACK|END|EXEC);?")
_BEGIN: Final = re.compile(r"(?i)(BEGIN|START TRANSACTION|MULTI)\b[^;]*;?")
_ROUTINE: Final = re.compile(
    r"(?i)login$|binary data$|(PREPARE|DEALLOCATE|SAVEPOINT|RELEASE|HELLO|CLIENT|AUTH|PING)\b"
)
_UUID: Final = re.compile(r"[\da-f]{8}(?:-[\da-f]{4}){3}-[\da-f]{12}")


def load_of(history: History) -> list[Operation]:
    """Return the operations without the final reads."""
    names = {each.f for each in _before_healing(history)}
    return [each for each in history.operations if each.f in names]


def _before_healing(history: History) -> list[Operation]:
    healed = min((e.time or inf for e in history.annotations if e.f == "heal"), default=inf)
    return [each for each in history.operations if each.call_time < healed]


def set_up_of(history: History) -> list[Operation]:
    """Return the first requests, if the load never returns to their kinds, as with `phases`."""
    load = _before_healing(history)
    last = {each.f: number for number, each in enumerate(load)}
    end, reach = 0, 0
    for number, each in enumerate(load[:-1]):
        reach = max(reach, last[each.f])
        if reach == number and (not end or number < len(load) / 2):
            end = number + 1
    return load[:end]


def last_few(history: History) -> list[Operation]:
    """Return the requests after the set-up if they are few, as they are in a shrunk run."""
    load = _before_healing(history)
    rest = load[len(set_up_of(history)) :]
    return next((each for each in (load, rest) if len(each) <= SUBJECTS_MAX), [])


def subjects_of(
    load: Sequence[Operation], cited: Sequence[Operation], message: str
) -> list[Operation]:
    """Return the requests that a violation cites, or else those that its message names."""
    indexes = {each.index for each in cited}
    found = [each for each in load if each.index in indexes]
    if any(_arguments(each) for each in found):
        found = [each for each in found if _arguments(each)]
    if len(effective := [each for each in found if each.outcome is not Outcome.FAILED]) > 1:
        found = effective
    uses = Counter(word for each in load for word in _arguments(each))
    # A number alone may be a count or an amount, so it must follow the name of the operation.
    found = found or [
        each
        for each in load
        for word in dict.fromkeys(_arguments(each))
        if uses[word] <= _SHARING_MAX
        and word in message
        and pattern_for([f"{each.f} {word}" if word.isdigit() else word]).search(message)
    ]
    return list({each.index: each for each in found}.values())[:SUBJECTS_MAX]


def ids_of(subjects: Sequence[Operation], load: Sequence[Operation]) -> list[str]:
    """Return the rarest arguments of each request, and an ID that the server has chosen for it."""
    ids: list[str] = []
    for subject in subjects:
        peers = [each for each in load if each.f == subject.f]
        for words_of in (_arguments, _chosen_ids):
            counts = Counter(word for each in peers for word in dict.fromkeys(words_of(each)))
            fewest = min([_SHARING_MAX, *(counts[word] for word in words_of(subject))])
            rarest = [word for word in words_of(subject) if counts[word] == fewest]
            ids += [word for word in rarest if word in _named_ids(subject.value)] or rarest
    return list(dict.fromkeys(ids))


def by_id(load: Sequence[Operation]) -> dict[str, Operation]:
    """Return the requests by the arguments and the results that only one of them has."""
    found = defaultdict[str, list[Operation]](list)
    for each in load:
        for word in dict.fromkeys([*_arguments(each), *_chosen_ids(each)]):
            found[word].append(each)
    return {word: requests[0] for word, requests in found.items() if len(requests) == 1}


def _arguments(operation: Operation) -> list[str]:
    return [*_words(operation.key), *_words(operation.value)]


def _chosen_ids(operation: Operation) -> list[str]:
    output = operation.output
    is_id = isinstance(output, str) and not output.isalpha()
    return _words(output) if is_id else _named_ids(output)


def _named_ids(value: object) -> list[str]:
    fields = value.items() if isinstance(value, dict) else ()
    return _words([each for name, each in fields if re.search(r"(^|_)(uu)?id$|Id$", str(name))])


def _words(value: object) -> list[str]:
    if isinstance(value, dict | list | tuple):
        parts = [*value.values()] if isinstance(value, dict) else value
        return [word for each in parts[:_FIELDS_MAX] for word in _words(each)]
    is_word = type(value) in {int, str} and 0 < len(str(value)) <= _ID_LENGTH_MAX
    return [str(value)] if is_word else []


def pattern_for(ids: Iterable[str]) -> re.Pattern[str]:
    """Match any of the IDs, but not as a part of a word, a number, a time, a date or an address."""
    either = "|".join(map(re.escape, ids)) or "(?!)"
    before = r"(?<![A-Za-z\d$])(?<!\d[.:/-])(?<!:\d\d,)(?<!line )"
    return re.compile(rf"{before}(?:{either})(?![A-Za-z\d]|[.:-]\d|/[A-Z][a-z]{{2}}/)")


def mentioning[T](
    texts: Iterable[tuple[T, Hashable, int, str]],
    pattern: re.Pattern[str],
    since: float,
    routine: Collection[Hashable] = (),
) -> Iterator[T]:
    """Yield the items whose text mentions an ID after `since`. Each also has a kind and a time.

    A number may equal a constant, as in `LIMIT 50`. It is one if all texts of a kind have it, and
    one of them is older than the request, or the kind is `routine` for other requests.
    """
    kinds = defaultdict[Hashable, list[tuple[T, int, int]]](list)
    for item, kind, time, text in texts:
        bare = _UUID.sub(lambda found: found[0] if found[0][:8] in pattern.pattern else "", text)
        kinds[kind].append((item, time, len(pattern.findall(bare))))
    for kind, group in kinds.items():
        has_unrelated = kind in routine or any(time < since for _, time, _ in group)
        constant = min(count for _, _, count in group) if has_unrelated else 0
        yield from (item for item, time, count in group if time >= since and count > constant)


@dataclass(slots=True)
class _Serving:
    """A request that a node is serving."""

    end: float
    operations: list[Operation]
    """The operations of which one has caused it."""
    waits_until: float = 0


def causes_of(
    calls: Sequence[Exchange], operations: Sequence[Operation]
) -> dict[Exchange, list[Operation]]:
    """Return the operations on whose behalf each call may have been made. Background work has no entry."""
    serving = defaultdict[str, list[_Serving]](list)
    waiting = sorted(operations, key=lambda each: each.call_time, reverse=True)
    causes: dict[Exchange, list[Operation]] = {}
    for call in calls:
        while waiting and waiting[-1].call_time <= call.start:
            operation = waiting.pop()
            serving[CLIENT].append(_Serving(operation.return_time or inf, [operation]))
        parents = serving[call.caller] = [p for p in serving[call.caller] if p.end >= call.start]
        parents = [p for p in parents if p.waits_until <= call.start and call.request]
        if len(parents) > 1:
            ranks = [(_shared(p, call), p.end >= (call.end or 0)) for p in parents]
            best = max(ranks)
            parents = [p for p, rank in zip(parents, ranks, strict=True) if rank == best]
        if len(parents) > 1 and call.caller == CLIENT:
            parents = _answered_by(call, parents)
        if len(parents) == 1:
            parents[0].waits_until = call.end or call.start
        if parents or call.caller == CLIENT:  # the history lacks some of gong's own reads
            causes[call] = list({o.index: o for p in parents for o in p.operations}.values())
            end = call.end or max((each.end for each in parents), default=0)
            serving[call.callee].append(_Serving(end, causes[call]))
    return causes


def _shared(parent: _Serving, call: Exchange) -> int:
    """Count the arguments of an operation that occur in a call, and its name."""

    def occurs(word: str) -> bool:
        return word in call.request and bool(pattern_for([word]).search(call.request))

    return max((sum(map(occurs, (o.f, *_arguments(o)))) for o in parent.operations), default=0)


def _answered_by(call: Exchange, requests: list[_Serving]) -> list[_Serving]:
    """Tell concurrent requests of one kind apart by their results, if the response has any."""
    if len({o.f for each in requests for o in each.operations}) > 1:
        return requests

    def has_result(operation: Operation) -> bool:
        words = _words(operation.output)
        return bool(words) and all(pattern_for([word]).search(call.response) for word in words)

    return [each for each in requests if any(map(has_result, each.operations))] or requests


def _routine_kinds(causes: dict[Exchange, list[Operation]], ids: Collection[str]) -> set[int]:
    """Return the kinds of call that several requests with other IDs have caused.

    Only a number can be a constant by chance, so there are none if no ID is a number.
    """
    if not any(each.isdigit() for each in ids):
        return set()
    others = defaultdict[int, set[int]](set)
    for call, served in causes.items():
        if served and not any(word in ids for each in served for word in _arguments(each)):
            others[call.kind].add(served[0].index)
    return {kind for kind, requests in others.items() if len(requests) > 1}


def concerning(
    calls: Sequence[Exchange],
    causes: dict[Exchange, list[Operation]],
    subjects: Sequence[Operation],
    ids: Collection[str],
) -> list[Exchange]:
    """Return the calls that concern the subjects, in their order. A long poll moves to its end."""
    pattern, since = pattern_for(ids), min(each.call_time for each in subjects)
    own = {each.index for each in subjects}
    kinds = {each.f for each in subjects}
    routine = _routine_kinds(causes, ids)
    requests = ((call, call.kind, call.start, call.request) for call in calls)
    responses = ((call, call.kind, call.end or 0, call.response) for call in calls)
    asking = set(mentioning(requests, pattern, since, routine))
    told = set(mentioning(responses, pattern, since, routine))

    def is_foreign(operation: Operation) -> bool:
        """Deposit 7 has nothing to do with voucher 7, and a refused request is not in a race."""
        if operation.outcome is Outcome.FAILED and operation.index not in own and len(own) > 1:
            return True
        has_number = any(word.isdigit() and word in ids for word in _arguments(operation))
        return has_number and operation.f not in kinds

    found, unfinished, previous = set[Exchange](), set[int](), dict[str, Exchange]()
    for call in calls:
        served = causes.get(call, [])
        is_own = bool(served) and all(each.index in own for each in served)
        # A number alone is often a length. It is the ID if the caller goes on to use it.
        is_told = call in told and call not in causes and (call.held or not call.response.isdigit())
        if _BEGIN.fullmatch(call.request):
            unfinished.discard(call.connection)
        elif _COMMIT.fullmatch(call.request):
            if call.connection in unfinished:
                found.add(call)
            unfinished.discard(call.connection)
        elif served and all(map(is_foreign, served)):
            continue
        elif call in asking or is_told or (is_own and not _ROUTINE.match(call.request)):
            found.add(call)
            unfinished.add(call.connection)
        if call in asking and call not in causes and previous.get(call.caller) in told:
            found.add(previous[call.caller])
        if is_own and (call.held or call.end is None):
            found.add(call)
        previous[call.caller] = call
    for call in (each for each in calls if each in told and each not in asking):
        if call.end and call not in causes and call.end - call.start > _LONG_POLL:
            call.start = call.end  # until then, it had nothing to do with the request
    return sorted((each for each in calls if each in found), key=lambda each: each.start)

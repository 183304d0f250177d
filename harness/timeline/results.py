"""Read the result of a nemesis's action: whether the action happened, and on which nodes."""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from enum import StrEnum
from typing import Final

lazy from gong.harness.formatting.text import name_text
lazy from gong.history import Event, Fail, HistoryError, Info
lazy from gong.history.formats import edn
lazy from gong.history.formats.jepsen import is_nothing


class Miss(StrEnum):
    """Why an action counts neither as a fault nor as a healing. Each value is a predicate."""

    THREW = "threw"
    """It may have had a part of its effect, but the history does not show that."""
    UNFINISHED = "did not complete"
    """The history ends during the action, so its effect is unknown too."""
    SKIPPED = "was skipped"
    NO_LINK = "cut no link"
    NO_NODE = "hit no node"


_BEGINNINGS: Final = {
    Miss.THREW: ("timeout", "timed-out", "failed", "error", "exception", "crashed: "),
    Miss.SKIPPED: (
        *("no-", "not-", "noop", "skip", "nemesis already disrupting"),
        *("already-killed", "already-dead", "already-stopped", "already-paused"),
    ),
}
"""The beginnings of such results. Jepsen's early versions wrote an exception after `crashed: `."""
_DONE_TO: Final = (":killed", ":paused", ":stopped", ":started", ":restarted", ":resumed")
"""The keywords after which a result may list its nodes."""
_CUT_OFF: Final = "Cut off "
_CONNECTED: Final = "fully connected"
"""The results of the partitioner in Jepsen's early versions."""


def modernized(result: object) -> object:
    """Return the result of Jepsen's partitioner as it is written today, and any other unchanged."""
    if result == _CONNECTED:
        return ":network-healed"
    if isinstance(result, str) and result.startswith(_CUT_OFF):
        with suppress(HistoryError):  # then it is some other sentence
            return [":isolated", edn.read_one(result.removeprefix(_CUT_OFF))]
    return result


def miss_of(completion: Event) -> Miss | None:
    """Return why an action did not happen, or None if it did on at least one node."""
    if completion.error is not None or isinstance(completion, Fail):
        return Miss.THREW
    match completion.value:
        case [":isolated", None]:
            return Miss.NO_LINK
        case [":isolated", {**grudge}] if not any(grudge.values()):
            return Miss.NO_LINK
        case result if _done_to(result) == []:
            return Miss.NO_NODE
        case result:
            misses = [_miss_in(part) for part in by_node(result).values() or [result]]
            return misses[0] if all(misses) else None


def lacks_result(invocation: Event, completion: Event | None) -> bool:
    """Return whether a nemesis returned nil, or only the choice of nodes that it was given.

    Jepsen's default nemesis does nothing, and returns the invocation. So do some that act. A nil for
    one node is a result: `db/kill!` has returned on that node, and would have thrown if it had failed.
    """
    if not isinstance(completion, Info):
        return False
    result = completion.value
    is_choice = isinstance(result, str) and result.startswith(":") and result == invocation.value
    return is_choice or is_nothing(result)


def _miss_in(part: object) -> Miss | None:
    match part:
        case str(word) | [str(word), *_]:
            words = [word]
        case {**fields}:
            words = [name for name, value in fields.items() if isinstance(name, str) and value]
            words = [name for name in words if _bare(name) in ("error", "exception", "skipped")]
            words += (str(fields[name]) for name in (":status", "status") if name in fields)
        case _:
            return None
    for miss, beginnings in _BEGINNINGS.items():
        if any(_bare(word).startswith(beginnings) for word in words):
            return miss
    return None


def _bare(word: str) -> str:
    return word.removeprefix(":").lower()


def keywords_in(result: object) -> Iterator[str]:
    """Yield the keyword of a result, or that of each node's part of it."""
    for part in by_node(result).values() or [result]:
        match part:
            case str(word) | [str(word), *_]:
                yield word
            case {**flags}:
                yield from (str(word) for word, is_set in flags.items() if is_set is True)
            case _:
                pass


def processes_in(result: object) -> frozenset[str]:
    """Return the processes that a result names, as `{"n1" [:paused "etcd"]}` does."""
    found = set()
    for part in by_node(result).values():
        match part:
            case [str(), str(name)]:
                found.add(name)
            case _:
                pass
    return frozenset(found)


def by_node(result: object) -> Mapping[str, object]:
    """Return the parts of a result that has one for each node, and otherwise nothing.

    The keys of other maps are keywords. Early versions of Jepsen named nodes by keywords too.
    """
    if not isinstance(result, Mapping):
        return {}
    names = [str(name) for name in result]
    if any(name in ("error", "exception", "skipped") for name in names):
        return {}
    if all(not name.startswith(":") or name[-1].isdigit() for name in names):
        return {
            name_text(n.removeprefix(":")): result[k] for n, k in zip(names, result, strict=True)
        }
    return {}


def victims_in(result: object) -> list[str]:
    """Return the nodes on which an action happened, or that a partition has left without a majority."""
    match result:
        case [":isolated", grudge]:
            dropped = {n: each for n, each in by_node(grudge).items() if isinstance(each, list)}
            others = (str(node).removeprefix(":") for each in dropped.values() for node in each)
            size = len({*dropped, *others})
            return sorted(node for node, each in dropped.items() if 2 * len(each) >= size)
        case _ if nodes := listed_nodes(_done_to(result)):
            return nodes
        case _:
            return [node for node, part in by_node(result).items() if _miss_in(part) is None]


def _done_to(result: object) -> list[object] | None:
    """Return what a result such as `[:killed "n1"]` or `{:killed ["n1"]}` lists, or else None."""
    if isinstance(result, Mapping) and len(result) == 1:
        (result,) = result.items()
    match result:
        case [word, str(node)] if word in _DONE_TO:
            return [node]
        case [word, [*nodes]] if word in _DONE_TO:
            return nodes
        case _:
            return None


def listed_nodes(value: object) -> list[str]:
    """Return the items of a list of nodes, such as `["n1" "n3"]`, and nothing for any other value."""
    if isinstance(value, list) and all(isinstance(n, str) and is_node(n) for n in value):
        return [name_text(node.removeprefix(":")) for node in value]
    return []


def is_node(text: str) -> bool:
    """Return whether a string has the usual form of a node's name, which is one word with a digit."""
    return len(text.split()) == 1 and any(map(str.isdigit, text))

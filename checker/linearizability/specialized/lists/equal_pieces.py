"""An exact search for strings that are overwritten and to which equal pieces are appended.

The general search treats each string as a separate state, and there are too many of them if
outcomes are unknown or equal appends are concurrent. But a read returns the whole string, and so
reveals the pieces appended since the last overwrite. This search does not track strings that are
never read, and it defers the choice of which equal append produced each piece to two matchings at
the end. The search and its proof are in `checker/native/exact/appends.cpp`, so this engine requires
the native extension.

As in `appends`, no piece may be a prefix of another, so that strings can be split uniquely.
"""

from collections.abc import Callable, Hashable
from functools import cache

from gong.checker.linearizability.specialized.lowered import (
    APPEND,
    LOOK,
    NOTHING,
    OVERWRITE,
    Answer,
    Columns,
    ExactProblem,
)
lazy from gong.checker.limits import Watch, watched
lazy from gong.checker.linearizability.key_engine import Accepted, Declined, Refuted
lazy from gong.checker.linearizability.specialized.lists.appends import StringHistory
lazy from gong.checker.model import Model
lazy from gong.checker.support.native_part import native_part
lazy from gong.history import Operation


class EqualPieces:
    """The exact engine for a `kv` key with puts, appends, deletes and gets. It can be slow."""

    name = "equal-pieces"

    def decide(self, part: list[Operation], model: Model) -> Accepted | Refuted | Declined:
        """Decide `part`, in time exponential in the number of concurrent operations."""
        if _native_search() is None:
            return Declined("this build has no native engine")
        texts = StringHistory.of(part, model)
        if not isinstance(texts, StringHistory):
            return texts
        return _StringProblem(part, model, texts).decide(model, has_parts=True)


@cache
def _native_search() -> Callable[..., Answer] | None:
    found: Callable[..., Answer] | None = native_part("search_text")
    return found


class _StringProblem(ExactProblem):
    """A string's history as integers, with a trie of all strings that were read."""

    def __init__(self, part: list[Operation], model: Model, texts: StringHistory) -> None:
        super().__init__(part)
        self._pieces: dict[Hashable, int] = {}
        self._longer: dict[tuple[int, int], int] = {}
        """The trie's edges: maps (string, next piece) to a string. The empty string is 0."""
        self._parents, self._last = [0], [0]
        places = {operation.index: place for place, operation in enumerate(watched(part))}
        for read, pieces in watched(texts.reads):
            self.add(places[read.index], LOOK, self._text(pieces))
        for role, operations in (
            (APPEND, texts.appends),
            (OVERWRITE, texts.puts),
            (OVERWRITE, texts.deletes),
        ):
            for operation, piece in watched(operations):
                number = NOTHING if piece is None else self._piece(piece)
                self.add(places[operation.index], role, number)
        self._initial = 0
        if model.initial is not None:
            self._initial = self._longer.get((0, self._piece(model.initial)), NOTHING)

    def _piece(self, piece: Hashable) -> int:
        return self._pieces.setdefault(piece, len(self._pieces))

    def _text(self, pieces: tuple[Hashable, ...]) -> int:
        text = 0
        for piece in pieces:
            key = text, self._piece(piece)
            if key not in self._longer:
                self._longer[key] = len(self._parents)
                self._parents.append(text)
                self._last.append(key[1])
            text = self._longer[key]
        return text

    def run_native(self, columns: Columns, most: int, is_part: bool, watch: Watch) -> Answer:
        search_text = _native_search()
        assert search_text is not None, "the engine declines when there is no native search"
        return search_text(
            *columns,
            self._parents,
            self._last,
            len(self._pieces),
            self._initial,
            most,
            is_part,
            watch,
        )

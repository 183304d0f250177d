"""Watch what the methods keep outside the instance, such as in a variable of their module.

No snapshot has such data. While a variable differs from its first value, only the log can rebuild it,
so the member takes no snapshot. `SEEN.setdefault(key, value)` may fill a cache or store data, and only
the user knows which: a variable that is named in `caches` is ignored. A variable whose changes
cannot be seen counts as changed.

A restart checks that the replay leaves the same data in the variables. That must not refuse an unchanged
class, so a digest is recorded only while nothing but the updates has changed them.
"""

import json
import time
from collections.abc import Callable, Iterable
from contextlib import suppress
from itertools import filterfalse
from typing import Final

from gong.node.errors import NotEncodable
from gong.node.replicated.allowance import Allowance
from gong.node.replicated.reach import Reach
from gong.node.replicated.values import Encoder
from gong.node.state_machine.digest import digest_of, hashed

_DECLARATIONS: Final = 1 << 16
"""A record is a digest of the data, and one of `caches` in the low bits."""


class Variables:
    """The state outside one member's object, apart from the declared caches."""

    def __init__(self, outside: Reach, caches: Iterable[str], encoder: Encoder) -> None:
        self._outside = outside
        self._caches = sorted(set(caches))
        self._declaration = digest_of(self._caches) % _DECLARATIONS
        self._encoder = encoder
        self._allowance = Allowance()
        self._cost_s = 0.0
        self._classes_watched = 0
        self._digest_of_log: int | None = 0
        """The digest that a replay of the executed calls would give, or None if that is unknown."""
        self._before_restart = (0, 0)
        self.on_record: Callable[[int, int], None] = lambda _slot, _record: None
        """Called with the argument for the next process's `expect`."""

    def watch(self, classes: dict[type, None]) -> None:
        """Include what the methods of the classes in use can change. `classes` only grows."""
        if len(classes) != self._classes_watched:
            kinds = classes.copy()  # another thread may be decoding a result
            self._classes_watched = len(kinds)
            self._outside.include(kinds)

    def unsaved(self) -> list[str]:
        """Describe each variable that may hold data, and is not declared as a cache."""
        closed = filterfalse(self._is_declared, self._outside.closed())
        return list(dict.fromkeys([*self._changed(), *closed]))

    def _changed(self) -> list[str]:
        return self._outside.changes(is_ignored=self._is_declared)

    def _is_declared(self, variable: str) -> bool:
        return self._outside.is_named(variable, self._caches)

    def problem(self) -> str:
        """Return why a snapshot would lose data, or an empty string."""
        if not (unsaved := self.unsaved()):
            return ""
        closed = self._outside.closed()
        changed = [variable for variable in unsaved if variable not in closed]
        seen = [
            f"{words} holds a {kind.__module__}.{kind.__name__}, whose changes gong cannot see"
            for words, kind in closed.items()
            if words in unsaved
        ]
        if changed:
            seen.insert(
                0, f"{' and '.join(changed)} {'has' if len(changed) == 1 else 'have'} changed"
            )
        return (
            f"{', and '.join(seen)}, but a snapshot has only the instance. Move data into the"
            f' instance, as "The alarm" in the manual shows. {self.how_to_declare(unsaved)}'
        )

    def how_to_declare(self, variables: list[str]) -> str:
        """Return the advice for variables that may be harmless."""
        names = self._caches + [self._outside.names_of(variable)[0] for variable in variables]
        declaration = json.dumps(names, ensure_ascii=False)
        return f"For a cache or a counter on which no result depends, pass caches={declaration}"

    # ── Checking a replay ────────────────────────────────────────────────────────────────────

    def expect(self, slot: int, record: int) -> None:
        """Take what the previous process has recorded. Call this before the replay."""
        # A member that is opened again in the same process finds the variables changed.
        if slot and record % _DECLARATIONS == self._declaration and not self._changed():
            self._before_restart = slot, record

    def before_calls(self, slot: int) -> None:
        """Find out whether a read, or the application, has changed a variable since the last update."""
        if slot <= self._before_restart[0]:
            return
        digest = self._digest() if self._allowance.take(2 * self._cost_s) else None
        self._digest_of_log = digest if digest in (0, self._digest_of_log) else None

    def after_calls(self, slot: int, *, is_trusted: bool) -> str:
        """Record the effect of a slot's calls, or return how it differs from that before a restart."""
        recorded_in, expected = self._before_restart
        if slot < recorded_in or self._digest_of_log is None:
            return ""
        digest = self._digest_of_log = self._digest()
        record = digest * _DECLARATIONS + self._declaration
        if slot == recorded_in and record != expected:
            place = " and ".join(self._changed()) or "the variables outside the instance"
            return f"leave other data in {place} than before the restart"
        if digest and is_trusted:
            self.on_record(slot, record)
        return ""

    def _digest(self) -> int:
        """Return a digest of the changed values, or 0 if there are none. Names do not count."""
        began = time.thread_time()
        digests = set()
        for variable in self._changed():
            value = self._outside.value_of(variable)
            # Such a value goes unchecked. Another thread may also change it during the encoding.
            with suppress(NotEncodable, MemoryError, RuntimeError):
                digests.add(hashed(self._encoder.compared([value], (variable,))))
        self._cost_s = time.thread_time() - began
        return sum(digests) % (1 << 47)

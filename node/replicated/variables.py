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
from functools import partial
from operator import call
from typing import Final

from gong.node.errors import NotEncodable
from gong.node.replicated.allowance import Allowance
from gong.node.replicated.context import MethodContext
from gong.node.replicated.values import Encoder
from gong.node.replicated.watch.contents import Shortcut, are_identical
from gong.node.replicated.watch.reach import Reach, Variable, names_for
from gong.node.state_machine.digest import digest_of, hashed

_DECLARATIONS: Final = 1 << 16
"""A record is a digest of the data, and one of `caches` in the low bits."""

_EDITION: Final = 1
"""Is added to the digest of `caches`. gong 0.11.0 watched other variables, so its records do not count."""

_SMALL: Final = 1000
"""The variables with at most this many references are compared together, which is faster."""


class _Selection:
    """The variables that are not declared as caches."""

    def __init__(self, variables: list[Variable], has_changed: Callable[[Variable], bool]) -> None:
        self.variables: Final = variables
        self._has_changed = has_changed
        self._combine()

    def _combine(self) -> None:
        self._shortcut = Shortcut([], [], [])
        self._reads: list[Callable[[], object]] = []
        self._values: list[object] = []
        self._others: list[Variable] = []
        for variable in self.variables:
            first = variable.first
            if first.shortcut is None or first.caches or first.shortcut.size > _SMALL:
                self._others.append(variable)
            else:
                self._shortcut.extend(first.shortcut)
                self._reads.append(variable.read)
                self._values.append(first.value)

    def changed(self) -> list[Variable]:
        """Return those that differ from what they were at first."""
        if are_identical(list(map(call, self._reads)), self._values) and self._shortcut.holds():
            return list(filter(self._has_changed, self._others))
        if not (changed := list(filter(self._has_changed, self.variables))):
            self._combine()  # something was replaced by an equal value
        return changed


class Variables:
    """The state outside one member's object, apart from the declared caches."""

    def __init__(
        self, outside: Reach, caches: Iterable[str], encoder: Encoder, context: MethodContext
    ) -> None:
        self._outside = outside
        self._context = context
        self._in_context = [
            outside.variable("the decimal context", "decimal", context.decimal_settings)
        ]
        """The decimal settings, and the values of the context variables that the methods can reach."""
        self._watch_context()
        self._caches = sorted(set(caches))
        self._declaration = (digest_of(self._caches) + _EDITION) % _DECLARATIONS
        self._all: list[Variable] = []
        self._selection = _Selection([], outside.has_changed)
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
            self._watch_context()

    def _watch_context(self) -> None:
        for each in self._outside.context_variables[len(self._in_context) - 1 :]:
            words, read = f"the context variable {each.name}", partial(self._context.value_of, each)
            self._in_context.append(self._outside.variable(words, each.name, read))

    def unsaved(self) -> list[Variable]:
        """Return each variable that may hold data, and is not declared as a cache."""
        closed = [variable for variable in self._undeclared().variables if variable.closed]
        return list(dict.fromkeys([*self._changed(), *closed]))

    def _changed(self) -> list[Variable]:
        return self._undeclared().changed()

    def _undeclared(self) -> _Selection:
        self._watch_context()
        if self._outside.count() + len(self._in_context) != len(self._all):
            self._all = self._outside.variables() + self._in_context
            variables = [variable for variable in self._all if not self._is_declared(variable)]
            self._selection = _Selection(variables, self._outside.has_changed)
        return self._selection

    def _is_declared(self, variable: Variable) -> bool:
        if variable.found_through is not None and self._is_declared(variable.found_through):
            return True
        possible = variable.words, variable.short_name, variable.qualified_name
        if all(name not in self._caches for name in possible):
            return False  # `names_for` looks at all other variables
        return any(name in self._caches for name in names_for(variable, self._all))

    def problem(self) -> str:
        """Return why a snapshot would lose data, or an empty string."""
        if not (unsaved := self.unsaved()):
            return ""
        seen = [
            f"{it.words} holds a {kind.__module__}.{kind.__name__}, whose changes gong cannot see"
            for it in unsaved
            if (kind := it.closed)
        ]
        if changed := _words_for(it for it in unsaved if not it.closed):
            verb = "has" if len(changed) == 1 else "have"
            seen.insert(0, f"{' and '.join(changed)} {verb} changed")
        return (
            f"{', and '.join(seen)}, but a snapshot has only the instance. Move data into the"
            f' instance, as "The alarm" in the manual shows. {self.how_to_declare(unsaved)}'
        )

    def how_to_declare(self, variables: list[Variable]) -> str:
        """Return the advice for variables that may be harmless."""
        distinct = {variable.words: variable for variable in variables}.values()
        names = self._caches + [names_for(variable, self._all)[0] for variable in distinct]
        declaration = json.dumps(list(dict.fromkeys(names)), ensure_ascii=False)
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
            place = (
                " and ".join(_words_for(self._changed())) or "the variables outside the instance"
            )
            return f"leave other data in {place} than before the restart"
        if digest and is_trusted:
            self.on_record(slot, record)
        return ""

    def _digest(self) -> int:
        """Return a digest of the changed values, or 0 if there are none. Names do not count."""
        began = time.thread_time()
        digests = set()
        for variable in self._changed():
            # Such a value goes unchecked. Another thread may also change it during the encoding.
            with suppress(NotEncodable, MemoryError, RuntimeError):
                digests.add(hashed(self._encoder.compared([variable.read()], (variable.words,))))
        self._cost_s = time.thread_time() - began
        return sum(digests) % (1 << 47)


def _words_for(variables: Iterable[Variable]) -> list[str]:
    return list(dict.fromkeys(variable.words for variable in variables))

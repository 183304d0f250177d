"""Swap the contents of the program's modules so that each running host sees its own state."""

import sys
from collections import Counter
from collections.abc import Callable, Iterable
from itertools import count
from random import Random
from typing import Any, Final

from gong.harness.simulation.programs import dates
from gong.harness.simulation.programs.boundary import NotSimulatedError
from gong.harness.simulation.programs.draws import Stream
from gong.harness.simulation.programs.hosts import Life
from gong.harness.simulation.programs.memory import leftovers, renewal
from gong.harness.simulation.programs.memory.hints import Hints
from gong.harness.simulation.programs.memory.holders import Holder, Image, Watch, is_same, merge
from gong.harness.simulation.programs.memory.loops import Loops
from gong.harness.simulation.programs.memory.reach import Reach
from gong.introspection.ownership import is_program

_OUTSIDE: Final = "outside"
_NEW: Final = "new"
"""The view that a newly started incarnation gets."""


class Memory:
    """The module-level state of one simulation, with one view for each incarnation."""

    def __init__(self, draws: Stream) -> None:
        self.kept_apart = ""
        """A message, set after the run: one incarnation reads its copy of what another changed."""
        self.never_seen = ""
        """The same, only for the names that the reading program never changes itself."""
        self.survived = ""
        """A message, set after the run: incarnations passed state through a shared object."""
        self.in_common = ""
        """A message, set after the run: programs use an object that cannot be swapped, such as a
        Trio lock.
        """
        self.left_by_main = ""
        """A message, set after the run: `main` reads state that it changed in earlier runs."""
        self.stand_ins: dict[int, Any] = {}
        """Replacements, by `id`, for functions that a program may have imported by name."""
        self.modules: Final[set[str]] = set()
        """The names of the program's modules that have been found."""
        self._draws = draws
        self._randoms: list[tuple[Random, Any]] = []
        """The generators that existed before the run, with their original states."""
        self._counters: Final = renewal.Copies(count)
        """The outside's copies of counters."""
        self._holders: list[Holder] = []
        self._images: list[Image] = []
        """The current contents of each holder."""
        self._watch = Watch()
        self._reach = Reach(self._on_holder, self._on_random)
        self._copies: dict[Life | str, renewal.Copies] = {}
        """Each incarnation's copies of counters and caches."""
        self._renewed: dict[int, None] = {}
        """The numbers of the holders that contain an object which each incarnation gets afresh."""
        self._dated: dict[int, None] = {}
        """The subset of `_renewed` that are modules which ask for the current date."""
        self._apart: dict[int, None] = {}
        """The holders whose contents differ between views."""
        self._views: dict[Life | str, dict[int, Image]] = {_OUTSIDE: {}, _NEW: {}}
        """The contents of those holders in each view."""
        self._current: Life | str = _OUTSIDE
        self._is_importing = self._has_containers_apart = False
        self._emptied: Final[Counter[int]] = Counter()
        """How often each container, by `id`, was refilled with a different number of items."""
        self._loops: dict[Life | str, Loops] = {}
        self._hints: Final = Hints()

    # The run.

    def begin(self, main: object, shared: Iterable[object]) -> None:
        """Prepare for the run. The objects in `shared` are never swapped."""
        leftovers.tidy()
        self._reach.leave_out(shared)
        self._reach.program(main)
        self._renew(_OUTSIDE, self._counters)
        self._enter(_OUTSIDE)

    def start(self, life: Life, program: object) -> None:
        """Create the view of a new incarnation."""
        before = self._current
        self._look()
        self._hints.programs[life] = program
        self._loops[life] = Loops(self._emptied)
        self._views[life] = dict(self._views[_NEW])
        self._enter(life)
        self._reach.program(program)
        self._copies[life] = renewal.Copies(*renewal.KINDS, stand_ins=self.stand_ins)
        self._renew(life, self._copies[life])
        self._hints.handed.on_start(life, program, self._reach)
        self._enter(before)

    def enter(self, life: Life | None) -> None:
        """Switch to the view of `life`, or of the outside if `life` is None."""
        view = life or _OUTSIDE
        if view is not self._current:
            self._look()
            self._enter(view)

    def leave(self, life: Life, coroutine: object) -> None:
        """Record the loops in progress after a task of `life` has taken a step."""
        if self._has_containers_apart and life in self._loops:
            self._loops[life].look(coroutine)

    def forget(self, life: Life) -> None:
        """Discard the view of an incarnation whose tasks have all ended."""
        self.enter(None)
        del self._views[life], self._loops[life], self._copies[life]

    def end(self, main: object) -> None:
        """Leave the modules as the outside sees them, and build the messages."""
        self._look()
        self._enter(_OUTSIDE)
        outside = self._views[_OUTSIDE]
        for number in self._renewed:
            if number in self._apart:
                outside[number] = self._counters.take_out(outside[number])
        self._enter(_OUTSIDE)
        for generator, state in self._randoms:
            generator.setstate(state)
        for number, (holder, image) in enumerate(zip(self._holders, self._images, strict=True)):
            new, changed = self._views[_NEW].get(number, image), self._hints.changed_by_main(number)
            if new is not image or changed is not None:
                leftovers.leave(leftovers.Left(holder, new, image, changed))
        called = {id(holder.target): holder.name for holder in self._holders}
        common = self._reach.common
        self.kept_apart = self._hints.kept_apart(called)
        self.never_seen = self.kept_apart and self._hints.kept_apart(called, by_other_program=True)
        self.in_common = self._hints.in_common(
            [name for _, name in common], called | {id(value): name for value, name in common}
        )
        self.survived = self._hints.survived()
        self.left_by_main = self._hints.left_by_main(main, called)
        # Release the program's objects now instead of at the next garbage collection.
        self._holders, self._images, self._views, self._watch = [], [], {}, Watch()
        del self._reach

    def importing(self, real: Callable[..., Any]) -> Callable[..., Any]:
        """Wrap an import function so that the side effects of an import apply to all views."""

        def load(*args: Any, **named: Any) -> Any:  # noqa: ANN401 - as the real one
            if self._current is _OUTSIDE or self._is_importing:
                return real(*args, **named)
            self._look()
            self._is_importing = True
            try:
                module = real(*args, **named)
            finally:
                self._is_importing = False
                self._look(is_for_all=True)
            known = len(self._holders)
            self._reach.value(module, module.__name__)
            self._renew(self._current, self._copies[self._current], known)
            self._enter(self._current)
            # The second argument of `__import__` is the importing module's globals.
            if id(module) in dates.STAND_INS and len(args) > 1 and isinstance(args[1], dict):
                name = args[1].get("__name__", "")
                if is_program(name) and dates.are_asked_for(name):
                    return dates.STAND_INS[id(module)]
            return module

        return load

    # Changes.

    def _look(self, *, is_for_all: bool = False) -> None:
        """Find the changes since the last call, and apply them to the views that see them."""
        life = None if isinstance(self._current, str) else self._current
        self._hints.handed.look(life)
        if self._watch.is_unchanged():
            return
        come: list[tuple[object, str]] = []
        for number, holder in enumerate(self._holders):
            old, new = self._images[number], holder.read()
            if is_same(old, new):
                continue
            self._images[number] = new
            if not is_for_all:
                self._hints.on_change(life, number, holder, old, new)
            if life is None or is_for_all:
                come += _added(holder, old, new)
                others = list(self._views)
            else:
                self._set_apart(number, old)
                others = [_OUTSIDE]
            if number in self._apart:
                for view in others:
                    self._views[view][number] = merge(self._views[view][number], old, new)
                self._views[self._current][number] = new
        self._watch.renew()
        for value, name in come:
            self._reach.value(value, name)

    def _enter(self, view: Life | str) -> None:
        self._current = view
        is_changed = False
        for number, image in self._views[view].items():
            if self._images[number] is not image:
                holder = self._holders[number]
                if len(self._images[number]) != len(image):
                    self._emptied[id(holder.target)] += 1
                self._images[number] = image
                holder.write(image)
                is_changed = True
        if is_changed:
            self._watch.renew()
            if view in self._loops:
                self._check_loops(self._loops[view])

    def _check_loops(self, loops: Loops) -> None:
        lost = loops.lost()
        if lost is not None:
            name = next(holder.name for holder in self._holders if holder.target is lost)
            raise NotSimulatedError(
                f"a loop over the module-level container {name} awaits while other hosts use "
                f"their own copies of it; loop over list({name.rpartition('.')[2]}), or create "
                "the container inside the program"
            )

    def _set_apart(self, number: int, image: Image) -> None:
        """Start keeping separate contents of this holder for each view."""
        if number not in self._apart:
            self._apart[number] = None
            self._has_containers_apart |= self._holders[number].has_loops
            for images in self._views.values():
                images[number] = image

    def _renew(self, view: Life | str, copies: renewal.Copies, first: int = 0) -> None:
        for number in [number for number in self._renewed if number >= first]:
            self._set_apart(number, self._images[number])
            image = copies.put_in(self._views[view][number])
            if number in self._dated and view is not _OUTSIDE:
                image = renewal.exchange(image, dates.STAND_INS)
            self._views[view][number] = image

    # Callbacks from `Reach`.

    def _on_holder(self, holder: Holder) -> Image:
        """Register a holder, and return the contents that a new incarnation sees in it."""
        number, image = len(self._holders), holder.read()
        self._holders.append(holder)
        self._images.append(image)
        left = leftovers.take(holder)
        self._hints.on_found(number, holder, image, left and left.changed)
        if left is not None and not is_same(left.new, left.outside):
            new = merge(left.new, left.outside, image)
            self._set_apart(number, new)
            self._views[_OUTSIDE][number] = image
            if self._current is not _OUTSIDE:
                self._images[number] = new
                holder.write(new)
            image = new
        self._watch.add(holder)
        if renewal.has_any(image, self.stand_ins):
            self._renewed[number] = None
        if isinstance(image, dict) and holder.name in sys.modules:
            self.modules.add(holder.name)
            is_dated = any(id(value) in dates.STAND_INS for value in image.values())
            if is_dated and dates.are_asked_for(holder.name):
                self._renewed[number] = self._dated[number] = None
        return image

    def _on_random(self, generator: Random) -> None:
        """Seed a generator from the run's seed. Hosts may share it, as they share `random`."""
        self._randoms.append((generator, generator.getstate()))
        generator.seed(self._draws.bits())


def _added(holder: Holder, old: Image, new: Image) -> list[tuple[object, str]]:
    """Return the values that were added to a holder, with their names."""
    if isinstance(new, dict) and isinstance(old, dict):
        return [
            (value, f"{holder.name}.{key}" if holder.is_namespace else holder.name)
            for key, value in new.items()
            if old.get(key) is not value
        ]
    known = {id(value) for value in old}
    return [(value, holder.name) for value in new if id(value) not in known]

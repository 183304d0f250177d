"""Messages about module-level state that would otherwise cause silent surprises."""

from collections.abc import Iterable
from functools import cache, partial
from typing import Final

from gong.harness.simulation.programs.hosts import Life
from gong.harness.simulation.programs.memory.holders import Holder, Image
from gong.harness.simulation.programs.memory.leftovers import Changed
from gong.harness.simulation.programs.memory.mentions import mentions, reads
from gong.harness.simulation.programs.memory.shared_objects import Handed


class Hints:
    """Collects state changes during one run, and builds the messages afterwards."""

    def __init__(self) -> None:
        self.handed: Final = Handed()
        self.programs: Final[dict[Life, object]] = {}
        """The program of each incarnation."""
        self._by_life: dict[str, dict[Life, None]] = {}
        """For each name, the incarnations that changed it."""
        self._by_main: dict[int, Changed] = {}
        """The changes that `main` made, by holder number."""
        self._left: dict[str, None] = {}
        """Names that `main` had changed in earlier runs."""

    # Recording.

    def on_found(self, number: int, holder: Holder, now: Image, earlier: Changed | None) -> None:
        """Record a newly found holder. `earlier` is what `main` changed in it in earlier runs."""
        if earlier is not None:
            left = earlier.names.intersection(holder.differences(earlier.before, now))
            if left:
                self._by_main[number] = earlier
                self._left |= dict.fromkeys(sorted(left))

    def on_change(
        self, life: Life | None, number: int, holder: Holder, old: Image, new: Image
    ) -> None:
        """Record a change by an incarnation, or by `main` if `life` is None."""
        names = holder.differences(old, new)
        if life is None:
            before, others = self._by_main.get(number, Changed(old, frozenset()))
            self._by_main[number] = Changed(before, others.union(names))
        else:
            for name in names:
                self._by_life.setdefault(name, {})[life] = None

    def changed_by_main(self, number: int) -> Changed | None:
        """Return the changes that `main` made to a holder, for the next run."""
        return self._by_main.get(number)

    # Messages. Each is empty if there is nothing to report.

    def survived(self) -> str:
        """Name object attributes that several incarnations share."""
        names = self.handed.survived()
        return (
            ""
            if not names
            else (
                f"{_list(names)}: this state survives crashes, because a method of the same "
                "object was started more than once; if the state belongs to the server, create "
                "the object inside the program"
            )
        )

    def kept_apart(self, called: dict[int, str], *, by_other_program: bool = False) -> str:
        """Name what one incarnation changes and another reads without seeing it.

        A server rightly loses its own variables in a crash. A program that never changes the name
        itself expects the changes of another.
        """

        def is_writer(program: object, lives: Iterable[Life]) -> bool:
            return any(_function(self.programs.get(life)) == _function(program) for life in lives)

        @cache
        def mentioned(program: object) -> dict[str, bool]:
            return mentions(program, called)

        names = [
            name
            for name, lives in self._by_life.items()
            if any(
                lives.keys() != {life}
                and not (by_other_program and is_writer(program, lives))
                and reads(mentioned(program), name, else_=True)
                for life, program in self.programs.items()
            )
        ]
        return (
            ""
            if not names
            else (
                f"{_list(names)} at module level: each incarnation of a host has its own copy and "
                "does not see changes made by others; only `main` sees all changes. To share an "
                "object between hosts, list it in simulate(..., shared=[...])"
            )
        )

    def in_common(self, names: Iterable[str], called: dict[int, str]) -> str:
        """Name those of `names` that a program reads.

        All incarnations and runs share them.
        """
        programs = [mentions(program, called) for program in self.programs.values()]
        found = [n for n in names if any(reads(program, n, else_=False) for program in programs)]
        return (
            ""
            if not found
            else (
                f"{_list(found)} at module level: this state is shared by all hosts and runs, and "
                "survives crashes; create it inside the program, or list it in simulate(..., "
                "shared=[...])"
            )
        )

    def left_by_main(self, main: object, called: dict[int, str]) -> str:
        """Name names that `main` reads and has changed in earlier runs."""
        mentioned = mentions(main, called) if self._left else {}
        names = [name for name in self._left if reads(mentioned, name, else_=False)]
        return (
            ""
            if not names
            else (
                f"{_list(names)} at module level: `main` reads state left by its earlier runs in "
                "this process, so this seed may behave differently when it is run alone"
            )
        )


def _function(program: object) -> object:
    """Return the code of a program, without its arguments or its object."""
    while isinstance(program, partial):
        program = program.func
    return getattr(program, "__code__", type(program))


def _list(names: list[str]) -> str:
    return ", ".join(names[:_SHOWN]) + (" and others" if len(names) > _SHOWN else "")


_SHOWN: Final = 5

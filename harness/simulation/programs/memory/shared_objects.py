"""Track objects that `main` created and whose methods run as several incarnations.

    server = Server()
    world.host("one").start(server.run)     the state of `server` survives a crash

gong cannot know whether this is intended, because the object may be the server or part of the test.
It therefore leaves the state alone, and says so when one incarnation reads what another one wrote.
"""

from functools import partial
from types import MethodType
from typing import Final

from gong.harness.simulation.programs.hosts import Life
from gong.harness.simulation.programs.memory.holders import Holder, Image, Watch, is_same
from gong.harness.simulation.programs.memory.mentions import SELF, mentions, reads
from gong.harness.simulation.programs.memory.reach import Reach
from gong.introspection.ownership import is_program


class Handed:
    """The objects whose methods were started as programs in one run."""

    def __init__(self) -> None:
        self._lives: Final[dict[int, list[Life]]] = {}
        """The incarnations, by the `id` of the object whose method they run."""
        self._programs: Final[dict[Life, MethodType]] = {}
        self._holders: Final[list[tuple[int, Holder]]] = []
        """Each holder, with the `id` of the object from which it was reached."""
        self._images: Final[list[Image]] = []
        self._watch: Final = Watch()
        self._changes: Final[dict[tuple[int, str], dict[Life, None]]] = {}

    def on_start(self, life: Life, program: object, known: Reach) -> None:
        """Register a new incarnation. Objects in `known` are module-level and already swapped."""
        while isinstance(program, partial):
            program = program.func
        if not isinstance(program, MethodType) or known.has_met(program.__self__):
            return
        owner = program.__self__
        if not is_program(type(owner).__module__):
            return
        self._programs[life] = program
        lives = self._lives.setdefault(id(owner), [])
        lives.append(life)
        if len(lives) == 1:

            def found(holder: Holder) -> Image:
                self._holders.append((id(owner), holder))
                self._images.append(holder.read())
                self._watch.add(holder)
                return self._images[-1]

            Reach(found, lambda _: None, known).value(owner, SELF)

    def look(self, life: Life | None) -> None:
        """Attribute the latest changes to `life`, or to the outside if it is None."""
        if not self._holders or self._watch.is_unchanged():
            return
        for number, (owner, holder) in enumerate(self._holders):
            old, new = self._images[number], holder.read()
            if not is_same(old, new):
                self._images[number] = new
                if life is not None:
                    for name in holder.differences(old, new):
                        self._changes.setdefault((owner, name), {})[life] = None
        self._watch.renew()

    def survived(self) -> list[str]:
        """Return the attributes that one incarnation changed and another one reads."""
        return [
            name.replace(SELF, type(self._programs[lives[0]].__self__).__qualname__, 1)
            for (owner, name), changers in self._changes.items()
            for lives in [self._lives[owner]]
            if any(changers.keys() != {life} for life in lives)
            and reads(mentions(self._programs[lives[0]], {}), name, else_=False)
        ]

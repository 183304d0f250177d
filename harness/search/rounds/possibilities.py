"""The runs that a test allows, and the obligations that they can meet."""

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import chain, zip_longest
from typing import Final

from gong.harness.faults.coverage.handover import Focus
from gong.harness.planning.constraints import situations_of
from gong.harness.planning.groups import OF_THREADS
from gong.harness.planning.memory import Assignment
from gong.harness.planning.options import PartialOptions
from gong.harness.planning.situation import Situation
from gong.harness.planning.variation import VariedSystem
from gong.harness.search.rounds.obligation import Measure, Obligation, Shape
from gong.harness.workloads.catalogue import find_workload
from gong.harness.workloads.ranges import RangesLoad

_SYNONYMS: Final = {"read": "get", "write": "put"}


def operations_of(workload: str) -> set[str]:
    """Return the kinds of request of a built-in workload, including the optional ones."""
    found = find_workload(workload)
    names = found.load.shares if isinstance(found.load, RangesLoad) else found.operations
    return {_SYNONYMS.get(name, name) for name in names}


def in_turns(*groups: Iterable[Obligation]) -> Iterator[Obligation]:
    """Return the first obligation of each group, then the second of each, and so on."""
    return filter(None, chain.from_iterable(zip_longest(*groups)))


class Possibilities:
    """Knows which recipes suit each size and each workload of a test. Raises InputError."""

    def __init__(self, given: PartialOptions, system: VariedSystem) -> None:
        self.recipes: Final = {recipe.name: recipe for recipe in system.repertoire.table}
        situations = situations_of(given, system)
        self._situations = {Shape(s.options.nodes, s.options.workload): s for s in situations}
        declared = situations[0].draft.workloads
        ranked = sorted(declared, key=lambda w: (-len(operations_of(w)), -declared.count(w)))
        self.workloads: Final = list(dict.fromkeys(ranked)) or [situations[0].options.workload]
        """The workload with the most operations comes first, because it tests the most at no cost."""
        self.sizes: Final = sorted({shape.nodes for shape in self._situations})
        self.usual_size: Final = min((size for size in self.sizes if size > 1), default=1)
        """Most bugs show in the smallest cluster that replicates, and five nodes can cost three times as much."""
        self.full_sizes: Final = [size for size in self.sizes if size >= self.usual_size]
        """The sizes that allow all faults of the usual one."""
        self.usual: Final[Situation] = self.with_size(self.usual_size)
        self.commands: Final = system.repertoire.commands(self.usual.draft)

    def with_size(self, size: int) -> Situation:
        """Return a run with the richest workload."""
        return self._situations[Shape(size, self.workloads[0])]

    def faults_of(self, recipe: str) -> Sequence[str]:
        """Return the kinds among which a recipe chooses in the usual run."""
        if recipe not in self.recipes:
            return ()
        return self.recipes[recipe].faults(self.usual) or ()

    def plain_recipe(self, size: int) -> str:
        """Return a recipe with ordinary faults for this size, or else any that suits it."""
        run = self.with_size(size)
        names = [name for name, recipe in self.recipes.items() if recipe.suits(run)]
        return "mixed faults" if "mixed faults" in names else next(iter(names), "")

    def owe(
        self,
        recipe: str,
        amount: int = 1,
        measure: Measure = Measure.RUNS,
        *,
        name: str = "",
        kinds: Sequence[str] = (),
        maintenance: Sequence[str] | None = None,
        settings: Sequence[str] = (),
        command: str | None = None,
        variant: int | None = None,
        focus: Focus | None = None,
        effects_min: int = 0,
        faults_min: int = 1,
        best_size: int | None = None,
        sizes: Sequence[int] = (),
        workloads: Sequence[str] = (),
        carries_workloads: bool = False,
        is_long: bool = False,
        cpu_share: float = 0.0,
    ) -> list[Obligation]:
        """Return an obligation for a recipe, or none if the test allows no run that could meet it.

        If `sizes` or `workloads` are given, the runs have only those.
        """
        if recipe not in self.recipes or not amount:
            return []
        suits, size = self.recipes[recipe].suits, best_size or self.usual_size
        shapes = [
            shape
            for shape, run in self._situations.items()
            if shape.nodes in (sizes or self.sizes)
            if shape.workload in (workloads or self.workloads)
            if suits(run)
        ]
        if not shapes:
            return []
        shapes.sort(key=lambda each: (abs(each.nodes - size), self.workloads.index(each.workload)))
        best = self._situations[shapes[0]]
        methods = None if maintenance is None else tuple(maintenance)
        obligation = Obligation(
            name=name or recipe,
            measure=measure,
            amount=amount,
            assignment=Assignment(
                recipe=recipe,
                maintenance=methods,
                settings=tuple(settings),
                command=command,
                variant=variant,
                focus=focus,
            ),
            shapes=tuple(shapes),
            kinds=tuple(kinds),
            effects_min=effects_min,
            faults_min=faults_min,
            carries_workloads=carries_workloads,
            needs=tuple(kind for kind in OF_THREADS if not suits(_without(kind, best))),
            is_long=is_long,
            cpu_share=cpu_share,
        )
        return [obligation]

    def owe_each_kind(self, recipe: str, runs: int = 1) -> Iterator[Obligation]:
        """Yield an obligation for each kind of fault of a recipe whose runs take only one."""
        kinds = self.faults_of(recipe)
        for kind in kinds:
            name = f"{recipe} with {kind}" if len(kinds) > 1 else recipe
            yield from self.owe(
                recipe, runs, name=name, kinds=[kind], sizes=self.full_sizes, carries_workloads=True
            )


def _without(name: str, run: Situation) -> Situation:
    return replace(run, allowed=[kind for kind in run.allowed if kind.name != name])

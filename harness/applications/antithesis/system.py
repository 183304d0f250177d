"""Test templates as the system of a run: its options, its faults and its checks."""

from collections.abc import Iterator
from dataclasses import replace
from functools import partial
from typing import Final

from msgspec import structs

from gong.findings import Finding, Kind as FindingKind, Level
from gong.harness.applications.antithesis.checks import (
    check_commands,
    evidence_of_commands,
    reporters_of_failures,
)
from gong.harness.applications.antithesis.commands import Kind as CommandKind, of_kind, select
from gong.harness.applications.antithesis.running import TemplateRun
from gong.harness.applications.antithesis.stack import TemplateStack
from gong.harness.applications.recipes import FOR_STACKS
from gong.harness.applications.run.application import Application
from gong.harness.applications.run.checks import check_services
from gong.harness.applications.run.factory import Stacked
from gong.harness.cluster.nodes import SystemCluster
from gong.harness.faults.aimed import aimed
from gong.harness.faults.fault import Kind, Need, Placement, is_built_in, variant
from gong.harness.planning.draft import Draft
from gong.harness.planning.options import PartialOptions, RunOptions
from gong.harness.run.checks.findings import EndedRun
from gong.harness.run.result import RunResult
from gong.harness.run.rows import Row
from gong.harness.run.system_under_test import RunContext, SystemUnderTest
from gong.harness.run.user_tests.definition import Test
from gong.harness.streams import stream

_AT_PROCESSES: Final = ("kill", "pause")
_AT_LINKS: Final = ("partition", "slow")
_DRIVERS: Final = (1, 2, 4, 8)
"""The numbers of parallel drivers from which a run of a search draws one."""


class _Peers(Application):
    """Containers that may all call each other."""

    has_short_operations = False

    def __init__(self, stack: TemplateStack) -> None:
        super().__init__(stack)
        self._stack = stack

    def kinds(self, kinds: dict[str, Kind], options: RunOptions) -> dict[str, Kind]:
        """Aim the faults of `all` at whole containers, because most of their many links are idle."""
        registry, layout = super().kinds(kinds, options), self._stack.layout
        for name, kind in registry.items():
            has_no_target = len(layout.names) < (2 if Need.CALLS in kind.needs else kind.nodes_min)
            if (":" in name and "@" not in name) or has_no_target:
                registry[name] = variant(kind, in_all=False)
            elif Placement.EVERY_ROUND in kind.placement:  # commands are too rare for so many turns
                others = tuple(each for each in kind.placement if each is not Placement.EVERY_ROUND)
                registry[name] = variant(kind, placement=others)
        bases = _AT_PROCESSES + _AT_LINKS if len(layout.names) > 1 else _AT_PROCESSES
        for name in (f"{base}:{role}" for base in bases for role in self._stack.targets):
            registry[name] = aimed(name, layout, registry, in_all=True)
        return registry | self._sparing_drivers(registry, options)

    def _sparing_drivers(self, registry: dict[str, Kind], options: RunOptions) -> dict[str, Kind]:
        """Return variants of the kills that let the drivers finish, unless the user has named them.

        They spare the containers that only run commands, and that of a singleton, whose death would
        end the whole load. Antithesis also kills no container unless it is asked to.
        """
        stack, layout = self._stack, self._stack.layout
        drawn = [each for each in stack.commands if each.name in options.commands]
        singletons = {name for each in of_kind(drawn, CommandKind.SINGLETON) for name in each.nodes}
        spared = tuple(
            node
            for node, name in enumerate(layout.names, start=1)
            if name in singletons or layout.role_of(node) not in stack.targets
        )
        named = {*options.named_faults} - {*options.drawn_faults}
        variants = {}
        for name, kind in registry.items():
            if not (spared and kind.in_all and is_built_in(kind)) or name in named:
                continue
            if Need.CALLS in kind.needs:
                variants[name] = variant(kind, never_killed=spared)
            elif Need.KILL in kind.needs:
                nodes = kind.among or range(1, len(layout.names) + 1)
                among = tuple(node for node in nodes if node not in spared)
                variants[name] = variant(kind, among=among or kind.among, in_all=bool(among))
        return variants


class Templated(Stacked):
    """The system of a test that `gong.Test.from_templates` has returned."""

    def __init__(self, test: Test, adapter: TemplateStack) -> None:
        super().__init__(test, adapter)
        self._commands, self._ignored = adapter.commands, adapter.ignored
        self.topology = _Peers(adapter)
        self.repertoire = replace(FOR_STACKS, steps=(self._draw_commands,), commands=self._drawable)
        self.checks = (
            partial(check_commands, commands=adapter.commands),
            check_services,
            self._remark_on_ignored,
            self._remark_on_images,
        )

    def _drawable(self, draft: Draft) -> list[str]:
        """Return the commands of the templates that the test allows, unless it names its commands."""
        templates = [each.template for each in self._commands]
        wanted = draft.given.get("commands") or templates
        if not all(name in templates for name in wanted):
            return []
        return [each.name for each in self._commands if each.template in wanted]

    def _running(self, cluster: SystemCluster, context: RunContext) -> SystemUnderTest:
        return TemplateRun(cluster, context, self.topology)

    def _draw_commands(self, draft: Draft) -> PartialOptions:
        """Draw the template, its commands and the number of drivers."""
        choices, wanted = draft.choices, draft.given.get("commands")
        owed = [each for each in self._commands if each.name == choices.memory.assignment.command]
        of_owed = [each.template for each in owed]
        if not wanted:
            templates = dict.fromkeys(each.template for each in self._commands)
            wanted = [choices.pick("template", [*templates], of_owed)]
        draw = partial(select, self._commands, of_owed or wanted, choices.random, varies=True)
        commands = draw()
        while owed and owed[0] not in commands:  # each command of a template has a fair chance
            commands = draw()
        names = tuple(each.name for each in commands)
        if not draft.given.get("commands"):
            choices.note("command", (each.name for each in self._commands), *names)
        drivers = choices.random.choice(_DRIVERS)
        return draft.unless_chosen(clients=drivers) | {"commands": names}

    def configure(self, given: PartialOptions) -> RunOptions:
        """Draw the commands, unless the options name them."""
        options = super().configure(given)
        random = stream(options.seed, "template")
        commands = select(self._commands, options.commands, random, varies=False)
        return replace(options, commands=tuple(each.name for each in commands))

    def evidence(self, run: EndedRun) -> Iterator[Row]:
        """Yield what has become of the commands."""
        return evidence_of_commands(run, self._commands)

    def complete(self, run: EndedRun, result: RunResult) -> RunResult:
        """Add the commands behind the broken assertions to the explanation."""
        summary = [*reporters_of_failures(run, result.findings), *result.summary]
        return structs.replace(super().complete(run, result), summary=summary)

    def _remark_on_ignored(self, _run: EndedRun) -> Iterator[Finding]:
        if self._ignored:
            yield Finding(
                Level.NOTE,
                f"these files of the templates are no commands: {', '.join(self._ignored)}; if "
                "that is intended, begin their names with helper_",
                kind=FindingKind.HINT,
            )

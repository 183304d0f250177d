"""Group the histories that differ only in their seeds, and say what makes groups hard to compare."""

from collections import Counter
from collections.abc import Callable, Container, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import takewhile
from pathlib import Path
from statistics import median
from typing import Any, Final, NamedTuple

from gong.harness.formatting.text import name_text, visible
from gong.harness.stats.sources import system_of
from gong.harness.stats.summary import Measured, Summary
from gong.harness.timeline.failovers import Failover
from gong.harness.timeline.parts import KINDS

_DIFFERENCES: Final = {
    "The loads differ": {
        "workload": "--workload",
        "clients": "--clients",
        "keys": "--keys",
        "rate": "--rate",
        "time_limit_s": "--time-limit",
        "commands": "--commands",
        "isolation": "--isolation",
    },
    "The faults differ": {"nemesis": "--faults", "nemesis_interval_s": "--fault-interval"},
}
"""The options that should be equal in a fair comparison of systems, with their flags."""
_NAMING: Final = ("system", "protocol", "test", "workload", "nemesis", "settings")
"""The settings whose values say what they are."""
_NAMING_NUMBERS: Final = ("replicas", "shards", "clients", "keys", "rate")
_MIX_TOLERANCE: Final = 0.1
"""Random choices change the share of an operation by less than this, except in tiny histories."""
_LISTED_MAX: Final = 6
RUNS_SHOWN_MAX: Final = 12
"""The number of runs of a group that get their own rows, plots and tables."""


class Spread(NamedTuple):
    """One figure of several runs or faults."""

    median: float
    min: float
    max: float

    @classmethod
    def of(cls, values: Sequence[float]) -> Spread | None:
        """Return the spread of the values, or None if there are none."""
        return cls(round(median(values), 6), min(values), max(values)) if values else None


class Recoveries(NamedTuple):
    """The recoveries of one kind of operation from several faults."""

    seconds: list[float]
    """Those of the faults that had an outage with an end."""
    without_end: int
    measured: int
    """The number of faults that met such operations."""


def _latency(name: str) -> Callable[[Summary], float | None]:
    return lambda summary: summary.latency_ms[name] if summary.latency_ms else None


def _error_share(summary: Summary) -> float | None:
    load = summary.load
    errors = load.fail + load.info - sum(each.fail for each in summary.errors if each.is_answer)
    return round(errors / total, 6) if (total := load.ok + load.fail + load.info) else None


MEASURES: Final[dict[str, Callable[[Summary], float | None]]] = {
    "throughput": lambda summary: summary.throughput,
    "p50_ms": _latency("p50"),
    "p99_ms": _latency("p99"),
    "error_share": _error_share,
    "longest_read_outage_s": lambda summary: summary.longest_unavailable_s["reads"],
    "longest_write_outage_s": lambda summary: summary.longest_unavailable_s["writes"],
}
"""The figures of a history whose spread a group has."""


@dataclass(slots=True)
class Group:
    """Runs of one test with different seeds, or a single history."""

    members: list[Measured]
    name: str = ""
    places: list[int] = field(default_factory=list)
    """The positions of the members among all histories."""
    is_total: bool = False
    """Whether each member is also shown as a group of its own."""

    def values(self, measure: str) -> list[float]:
        """Return one of `MEASURES` for each member that has it."""
        found = (MEASURES[measure](member.summary) for member in self.members)
        return [value for value in found if value is not None]

    def faults(self) -> Counter[str]:
        """Count the faults of each kind."""
        return Counter(fault.fault for member in self.members for fault in member.summary.faults)

    def systems(self) -> list[str]:
        """Name the systems of the members, as far as they are known."""
        names = (f"{system_of(m.settings)} {_word('protocol', m.settings)}" for m in self.members)
        return [*dict.fromkeys(visible(name.strip()) for name in names if name.strip())]

    def failovers(self, fault: str | None = None) -> list[Failover]:
        """Return the failovers of all members from one kind of fault, or from all."""
        found = (each for member in self.members for each in member.summary.failovers)
        return [each for each in found if fault in (None, each.fault)]

    def lacks_failover(self) -> bool:
        """Return whether gong gave up waiting for a failover."""
        return any(each.outcome == "missing" for each in self.failovers())

    def recoveries(self, kind: str, faults: Container[str] | None = None) -> Recoveries:
        """Return the recoveries of one of `KINDS` from these kinds of fault, or from all."""
        found = [
            each.recovery_s[kind]
            for member in self.members
            for each in member.summary.faults
            if (faults is None or each.fault in faults) and each.met_requests[kind]
        ]
        return Recoveries([seconds for seconds in found if seconds], found.count(None), len(found))

    def as_json(self) -> dict[str, Any]:
        """Return the group as `gong stats --json` prints it."""
        values = {measure: self.values(measure) for measure in MEASURES}
        values |= {f"recovery_of_{kind}_s": self.recoveries(kind).seconds for kind in KINDS}
        spreads = {name: Spread.of(each) for name, each in values.items()}
        by_fault = {kind: _tally_json(self.failovers(kind)) for kind in faults_on_leaders([self])}
        return {
            "name": self.name,
            "histories": self.places,
            **{name: spread and spread._asdict() for name, spread in spreads.items()},
            "recoveries_without_end": {kind: self.recoveries(kind).without_end for kind in KINDS},
            "failovers": _tally_json(self.failovers()) | {"by_fault": by_fault},
        }


def _tally_json(failovers: Sequence[Failover]) -> dict[str, Any]:
    outcomes = Counter(each.outcome for each in failovers)
    took = Spread.of([each.seconds for each in failovers if each.outcome == "served"])
    return {
        "served": outcomes["served"],
        "missing": outcomes["missing"],
        "not_measured": outcomes["not measured"],
        "seconds": took and took._asdict(),
    }


def faults_on_leaders(groups: Sequence[Group]) -> list[str]:
    """Return the kinds of fault that have a failover in any of the groups."""
    return sorted({each.fault for group in groups for each in group.failovers()})


def title_of(groups: Sequence[Group]) -> str:
    """Count the histories, and name their systems if all of those are known."""
    count = sum(len(group.members) for group in groups)
    if not all(group.systems() for group in groups):
        return f"{count:,} histories"
    systems = dict.fromkeys(system for group in groups for system in group.systems())
    return f"{count:,} runs of {_listed([*systems])}"


def place_of(group: Group) -> str:
    """Name the run of a group, or the directory of its runs."""
    path, run = _path_of(group), group.members[0].run.directory
    if len(group.members) > 1:
        return visible(f"{len(group.members):,} runs in {path}")
    # A link such as `runs/latest` will soon lead to another run.
    return visible(path if run is None or run.name in Path(path).parts else run.name)


def groups_of(histories: Sequence[Measured], *, joins_seeds: bool = True) -> list[Group]:
    """Group and name the histories. A run that was named twice, as by `runs/*`, counts once."""
    groups: list[Group] = []
    seen: set[Path] = set()
    for place, each in enumerate(histories):
        if joins_seeds and each.run.directory in seen:
            continue
        seen.update(filter(None, [each.run.directory]))
        group = next((g for g in groups if joins_seeds and _belongs(each, g.members)), None)
        if group is None:
            groups.append(group := Group([]))
        group.members.append(each)
        group.places.append(place)
    for group, name in zip(groups, _names(groups), strict=True):
        group.name = visible(name)
    return groups


def with_single_runs(groups: Sequence[Group]) -> list[Group]:
    """Add a group for each run that the user wants to compare with the others of its group.

    Those are the runs that were named one by one, and those of the only group.
    """
    shown = []
    for group in groups:
        is_named = not any(each.source.is_found for each in group.members)
        if (is_named or len(groups) == 1) and 1 < len(group.members) <= RUNS_SHOWN_MAX:
            prefix = "" if len(groups) == 1 else f"{group.name} "
            shown += [Group([each], prefix + _seed_of(each)) for each in group.members]
            shown.append(replace(group, name=f"{prefix}all seeds", is_total=True))
        else:
            shown.append(group)
    return shown


def _seed_of(history: Measured) -> str:
    return f"seed {name_text(history.settings.get('seed'))}"


def _folder(history: Measured) -> Path:
    return (history.run.directory or Path(history.source.name).absolute()).parent


def _belongs(history: Measured, members: Sequence[Measured]) -> bool:
    """Two builds have equal options too, so only the runs in one directory are joined."""
    first = members[0]
    if _folder(history) != _folder(first):
        return False
    if history.source.cell is not None:
        return history.source.cell == first.source.cell
    seeds = [each.settings.get("seed") for each in members]
    is_same_test = {**history.settings, "seed": None} == {**first.settings, "seed": None}
    return is_same_test and history.settings.get("seed") not in (None, *seeds)


def _names(groups: Sequence[Group]) -> list[str]:
    """Return the first way of naming the groups that tells them apart."""
    firsts = [group.members[0] for group in groups]
    if all(cells := [each.source.cell or "" for each in firsts]):
        described = _without_common_words([cell.split(" ") for cell in cells])
    else:
        described = _by_settings(firsts)
    paths = _without_common_folder([_path_of(group) for group in groups])
    folders = _without_common_folder([str(_folder(each)) for each in firsts])
    both = [f"{folder} {words}".strip() for folder, words in zip(folders, described, strict=True)]
    seeds = [
        f"{w} seed {h.settings.get('seed')}".strip() for w, h in zip(both, firsts, strict=True)
    ]
    are_runs = all(each.run.directory for each in firsts)
    # In a Jepsen store, a run's folder has the name of its test.
    tests = _without_common_words([folder.split(" ") for folder in folders])
    ways: Sequence[list[str]] = (
        (tests, folders, paths) if all(each.source.is_found for each in firsts) else (paths,)
    )
    ways = (described, both, seeds, paths) if are_runs else ways
    for names in ways if len(groups) > 1 else (paths,):
        if all(names) and len({*names}) == len(names):
            return names
    return [f"{path} ({number})" for number, path in enumerate(paths, start=1)]


def _by_settings(histories: Sequence[Measured]) -> list[str]:
    """Describe the histories by those of their settings that each tell some more of them apart."""
    names = [""] * len(histories)
    for setting in (*_NAMING, *_NAMING_NUMBERS):
        words = [_word(setting, each.settings) for each in histories]
        longer = [f"{name} {word}".strip() for name, word in zip(names, words, strict=True)]
        if len({*longer}) > len({*names}):
            names = longer
    return names


def _word(setting: str, settings: Mapping[str, Any]) -> str:
    value = settings.get(setting)
    # The options always have a protocol, but it applies only to gong's own store.
    if not value or (setting == "protocol" and settings.get("system") != "gong"):
        return ""
    return f"{setting}={_shown(value)}" if setting in _NAMING_NUMBERS else _shown(value)


def _without_common_words(descriptions: Sequence[list[str]]) -> list[str]:
    common = {*descriptions[0]}.intersection(*descriptions)
    return [
        " ".join(word.removeprefix("protocol=") for word in words if word not in common)
        for words in descriptions
    ]


def _path_of(group: Group) -> str:
    path = group.members[0].source.name
    folder = Path(path).parent
    return path if len(group.members) == 1 else str(folder if folder.name else folder.resolve())


def _without_common_folder(paths: Sequence[str]) -> list[str]:
    """Keep the parts of the paths that differ. If they are all equal, nothing is left of a folder."""
    if len(paths) == 1:
        return [*paths]
    parts = [Path(path).parts for path in paths]
    common = len([*takewhile(lambda names: len({*names}) == 1, zip(*parts, strict=False))])
    return ["/".join(each[common:]) for each in parts]


def caveats_of(groups: Sequence[Group]) -> list[str]:
    """Say why the figures may not mean what they seem to mean."""
    caveats = [*_about_time(groups), *_about_outcomes(groups)]
    for headline, options in _DIFFERENCES.items():
        for option, flag in options.items():
            if listed := _differing(groups, option):
                caveats.append(f"{headline}: {flag} is {listed}.")
    if _differing(groups, "machine"):
        caveats.append("The runs were made on different machines.")
    return caveats + (_about_requests(groups) if len(groups) > 1 else [])


def _about_time(groups: Sequence[Group]) -> Iterator[str]:
    virtual = [g.name for g in groups if any(each.summary.virtual_time for each in g.members)]
    if virtual:
        where = "" if len(virtual) == len(groups) else f" in {_listed(virtual)}"
        yield (
            f"The times are virtual{where}. Outages show the system's timeouts, but rates and "
            "latencies do not show its real speed."
        )


def _about_outcomes(groups: Sequence[Group]) -> Iterator[str]:
    for outcome, verb in (("failed", "failed"), ("undecided", "ended undecided")):
        counts = {g.name: [m.summary.outcome for m in g.members].count(outcome) for g in groups}
        if len(groups) == len(groups[0].members) == 1 and any(counts.values()):
            yield f"The run {verb}."
        elif places := [f"{count} of {name}" for name, count in counts.items() if count]:
            yield f"Some runs {verb}: {_listed(places)}."


def _differing(groups: Sequence[Group], option: str) -> str:
    """List the values of an option with their groups, or return "" if the known ones are equal."""
    users: dict[str, dict[str, None]] = {}
    for group in groups:
        for each in group.members:
            if option in each.settings:
                users.setdefault(_shown(each.settings[option]), {})[group.name] = None
    values = [f"{value} in {_listed([*names])}" for value, names in users.items()]
    return _listed(values, separator="; ") if len(values) > 1 else ""


def _about_requests(groups: Sequence[Group]) -> list[str]:
    """Compare what the clients really sent, which equal options do not guarantee."""
    caveats = []
    peaks = {g.name: max(each.most_in_flight or 0 for each in g.members) for g in groups}
    in_flight = _listed([f"{peak:,} in {name}" for name, peak in peaks.items()])
    in_sessions = [g.name for g in groups if any(each.has_sessions for each in g.members)]
    knows_clients = all("clients" in each.settings for g in groups for each in g.members)
    if 0 < len(in_sessions) < len(groups):
        caveats.append(
            f"The loads differ: the clients of {_listed(in_sessions)} use sessions, in which each "
            f"can have several operations in flight. The most in flight at once were {in_flight}."
        )
    elif not knows_clients and max(peaks.values()) >= 2 * min(peaks.values()) > 0:
        caveats.append(f"The loads differ: the most operations in flight at once were {in_flight}.")
    mixes = {group.name: mix for group in groups if (mix := _mix(group))}
    gaps = {
        f: max(shares) - min(shares)
        for f in dict.fromkeys(f for mix in mixes.values() for f in mix)
        for shares in [[mix.get(f, 0.0) for mix in mixes.values()]]
    }
    if gaps and gaps[f := max(gaps, key=gaps.__getitem__)] > _MIX_TOLERANCE:
        listed = _listed([f"{mix.get(f, 0):.0%} in {name}" for name, mix in mixes.items()])
        caveats.append(f"The loads differ: the share of {name_text(f)} is {listed}.")
    return caveats


def _mix(group: Group) -> dict[str, float]:
    """Return the share of the requests that each operation has."""
    sent = Counter[str]()
    for member in group.members:
        sent.update({row.f: row.ok + row.fail + row.info for row in member.summary.by_operation})
    total = sent.total()
    return {f: count / total for f, count in sent.items()}


def _shown(value: object) -> str:
    if value is None or value == []:
        return "not set"
    if isinstance(value, list):
        return ",".join(map(name_text, value))
    return f"{value:g}" if isinstance(value, float) else name_text(value)


def _listed(items: Sequence[str], separator: str = ", ") -> str:
    more = f"{separator}and {len(items) - _LISTED_MAX} more" if items[_LISTED_MAX:] else ""
    return separator.join(items[:_LISTED_MAX]) + more

"""What a run in virtual time depended on and produced, so that a replay can be compared with it."""

import os
import platform
import re
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from functools import partial
from importlib.metadata import version
from itertools import zip_longest
from pathlib import Path
from typing import Final

import msgspec
from xxhash import xxh3_64, xxh3_64_hexdigest

from gong.harness.virtual.python_directories import Listings, changes, listings_of
from gong.harness.virtual.supervisor import MOUNT_POINT, Report

_OUTPUTS: Final = ("history.jsonl", "messages.jsonl", "logs/*.log")
_NAMES_MAX: Final = 5
_BLOCK_BYTES: Final = 1 << 20
_NOT_INPUTS: Final = ("/proc/", "/sys/", str(MOUNT_POINT))
_VERSION: Final = "the version of gong"
_ADDRESS: Final = re.compile(rb"\b0x[0-9a-f]{7,12}\b")


class Fingerprint(msgspec.Struct, frozen=True, kw_only=True):
    """Hashes of the outputs and the inputs of a run."""

    digest: str
    """Two runs have the same digest if they have the same schedule and the same outputs."""
    outputs: dict[str, str]
    files: dict[str, str]
    """The programs, and the files among their arguments."""
    variables: dict[str, str]
    """The environment. The hashes are too short to reveal a secret."""
    machine: dict[str, str]
    was_cut_short: bool = False
    """Whether a signal or the supervisor ended the run, at a moment that depends on real time."""
    directories: Listings = {}
    """The directories with Python files in which programs ran, or from which they were started."""
    traps_cpuid: bool = True
    traps_counter: bool = True
    preempted: list[str] = []
    """These three are from the supervisor's report."""
    had_evictions: bool = False
    """Whether the run had gong's disks, and `evicted_pages` rose during it."""
    hidden: list[str] = []
    """The new files that were left out of the listings of a replay."""


def evicted_pages(counters: Path = Path("/proc/vmstat")) -> int:
    """Return a number that rises when the kernel evicts pages of any file, or 0 if it does not tell."""
    with suppress(OSError):  # a container may hide the file
        found = re.findall(r"(?m)^(?:pgsteal_file|drop_pagecache) (\d+)", counters.read_text())
        return sum(map(int, found))
    return 0


def fingerprint_of(
    directory: Path,
    report: Report,
    sources: Iterable[str],
    *,
    was_interrupted: bool,
    variables: Mapping[str, str],
) -> Fingerprint:
    """Describe a finished run. `sources` are further files on which it depends."""
    found = (path for pattern in _OUTPUTS for path in sorted(directory.glob(pattern)))
    outputs = {str(path.relative_to(directory)): _hash(path) for path in found}
    named = (Path(name).absolute() for name in {*report.programs, *sources})
    paths = sorted(path for path in named if not str(path).startswith(_NOT_INPUTS))
    files = {}
    for path in paths:
        with suppress(OSError):  # most arguments are not files
            if path.is_file():
                files[str(path)] = _hash(path)
    return Fingerprint(
        digest=_digest(report, outputs),
        outputs=outputs,
        files=files,
        # The supervisor puts the working directory before each relative word of a command.
        directories=listings_of(path.parent for path in paths),
        was_cut_short=was_interrupted or report.problem is not None,
        traps_cpuid=report.traps_cpuid,
        traps_counter=report.traps_counter,
        preempted=report.preempted,
        variables={
            name: xxh3_64_hexdigest(os.fsencode(text))[:3] for name, text in variables.items()
        },
        machine={
            _VERSION: version("gong"),
            "the kernel": platform.release(),
            "the processor": _processor(),
            "the user": str(os.geteuid()),
            "the working directory": str(Path.cwd()),
        },
    )


def with_paths(fingerprint: Fingerprint, moved: Callable[[str], str]) -> Fingerprint:
    """Return a fingerprint with the paths that its files have in another checkout."""
    return msgspec.structs.replace(
        fingerprint,
        files={moved(name): each for name, each in fingerprint.files.items()},
        directories={moved(name): each for name, each in fingerprint.directories.items()},
    )


def is_of_another_release(earlier: Fingerprint) -> bool:
    """Return whether another version of gong has made a stored run."""
    return earlier.machine.get(_VERSION) != version("gong")


def has_code_changed(earlier: Fingerprint) -> bool:
    """Return whether a program or a module of a stored run has been edited since."""
    now = listings_of(map(Path, earlier.directories))
    if any(n.endswith(".py") and how == "changed" for n, how in changes(earlier.directories, now)):
        return True
    readable = (name for name in earlier.files if os.access(name, os.R_OK) and Path(name).is_file())
    return any(_hash(Path(name)) != earlier.files[name] for name in readable)


def only_logs_differ(earlier: Fingerprint, later: Fingerprint, report: Report) -> bool:
    """Return whether two different runs have the same schedule, traffic and history.

    `report` is that of the later run.
    """
    names = changed(earlier.outputs, later.outputs)
    has_same_schedule = _digest(report, earlier.outputs) == earlier.digest
    return has_same_schedule and all(name.startswith("logs/") for name in names)


def how_logs_differ(earlier: Path, later: Path, names: Sequence[str]) -> str:
    """Describe two runs of which only these logs differ. Other differences go before addresses."""
    same = "the schedule, the traffic and the history are identical"
    try:
        if place := _first_difference(earlier, later, names, partial(_ADDRESS.sub, b"0x")):
            return f"{same}, but {place} in more than a memory address"
        if place := _first_difference(earlier, later, names):
            return f"{same}, and the logs differ only in memory addresses; {place}"
    except OSError as error:
        return f"{same}, but gong cannot compare {error.filename}: {error.strerror}"
    return f"{same}, but {_listed(names)} differed"


def where_runs_differ(earlier: Path, later: Path, report: Report, names: Iterable[str]) -> str:
    """Say where a run first differed. `names` are the outputs whose hashes differ."""
    places = []
    if (found := report.difference) is not None:
        places.append(
            f"the schedule first differs after {found.elapsed_ns / 1e9:.6f} virtual seconds, at "
            f"step {found.step:,}, where {found.process} calls {found.call}"
        )
    for name in names:
        with suppress(OSError):  # only one of the runs may have this log
            if place := _first_difference(earlier, later, [name]):
                places.append(place)
                break
    return "; ".join(places) or "one of the runs ended earlier than the other"


def _first_difference(
    earlier: Path, later: Path, names: Iterable[str], masked: Callable[[bytes], bytes] = bytes
) -> str | None:
    for name in names:
        with (earlier / name).open("rb") as old, (later / name).open("rb") as new:
            lines = enumerate(zip_longest(map(masked, old), map(masked, new)), start=1)
            if number := next((number for number, (a, b) in lines if a != b), None):
                return f"{name} first differs at line {number:,}"
    return None


def what_is_known(earlier: Fingerprint, later: Fingerprint, intended: Sequence[str] = ()) -> str:
    """State the facts that bear on a divergence, without claiming that one of them has caused it.

    `intended` are the changes that the user has asked for.
    """
    if found := [*intended, *likely_causes(earlier, later)]:
        facts = [f"Known differences: {'; '.join(found)}"]
    else:
        facts = ["The programs, the options and the environment are unchanged"]
    if preempted := earlier.preempted or later.preempted:
        facts.append(f"Real time decided when gong preempted a thread of {_listed(preempted)}")
    elif not found:
        facts[0] += ", and gong does not know the cause (see docs/running/virtual-time.md)"
    if not intended and (earlier.had_evictions or later.had_evictions):
        facts.append(
            "The kernel evicted pages from its cache during one of the runs, so a program may have "
            "had to read a file from gong's disk again"
        )
    if not intended and not (earlier.traps_cpuid and later.traps_cpuid):
        facts.append(
            "The processor cannot trap cpuid, so gong cannot tell whether a program has taken real "
            "random numbers from rdrand or rdseed"
        )
    if not intended and not (earlier.traps_counter and later.traps_counter):
        facts.append(
            "The kernel cannot trap the processor's counter, which needs Linux 6.12, so gong "
            "cannot tell whether a program has read real time from CNTVCT_EL0"
        )
    return ". ".join(facts)


def what_was_hidden(names: Sequence[str]) -> str:
    """Tell the user about the files that a replay has not seen in its listings."""
    return (
        f"Directory listings in the replay left out {_listed(names)}, which the stored run did not "
        "have. Start a new run if a program should find such a file."
    )


def likely_causes(earlier: Fingerprint, later: Fingerprint) -> Iterator[str]:
    """Yield what has changed between two runs."""
    if earlier.was_cut_short or later.was_cut_short:
        yield "one of the runs was interrupted"
    # A run that has taken another course may start other programs, which is not a cause.
    shared = earlier.files.keys() & later.files.keys()
    files = {name: "changed" for name in changed(earlier.files, later.files) if name in shared}
    listed = changes(earlier.directories, later.directories)
    files |= {name: how for name, how in listed if name not in later.hidden}
    for how in ("changed", "appeared", "disappeared"):
        if names := [name for name in files if files[name] == how]:
            yield f"{_listed(names)} {how}"
    if set(files.values()) - {"changed"}:
        yield "Python lists its import directories, so any file there can move objects in memory"
    if variables := changed(earlier.variables, later.variables):
        yield f"the environment differs in {_listed(variables)}"
    for name in changed(earlier.machine, later.machine):
        yield f"{name} was {earlier.machine.get(name)}, and is now {later.machine.get(name)}"


def changed(earlier: Mapping[str, object], later: Mapping[str, object]) -> list[str]:
    """Return the names whose values differ, or that only one side has."""
    return [name for name in {**earlier, **later} if earlier.get(name) != later.get(name)]


def _digest(report: Report, outputs: Mapping[str, str]) -> str:
    return xxh3_64_hexdigest(msgspec.json.encode([report.digest, outputs]))


def _listed(names: Sequence[str]) -> str:
    more = len(names) - _NAMES_MAX
    listed = ", ".join(names[:_NAMES_MAX])
    return f"{listed} and {more} more" if more > 0 else listed


def _hash(path: Path) -> str:
    digest = xxh3_64()
    with path.open("rb") as file:
        while block := file.read(_BLOCK_BYTES):
            digest.update(block)
    return digest.hexdigest()


def _processor() -> str:
    lines = Path("/proc/cpuinfo").read_text().partition("\n\n")[0].splitlines()
    names = ("model name", "CPU implementer", "CPU part")  # aarch64 has only the last two
    return " ".join(each.partition(": ")[2] for each in lines if each.startswith(names))

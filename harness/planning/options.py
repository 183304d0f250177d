"""Declare each option of a run once, with its type, its default, its range and its help.

`gong.Test`, the flags of `gong run`, suites and `run.json` all derive from these declarations.
A new field also needs a line in `PartialOptions`.
"""

import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import asdict, dataclass, field, fields
from math import inf
from pathlib import Path
from random import SystemRandom
from typing import Any, Final, Literal, Self, TypedDict, cast

import msgspec

from gong.harness.adapters.catalogue import MAELSTROM_TEST, OWN
from gong.harness.errors import InputError
from gong.harness.faults.choices import ALL, SWARM
from gong.harness.faults.coverage.handover import Handover

BUSY_KEYS: Final = 10
FaultOrder = Literal[
    "second crashes",
    "staggered outages",
    "full minutes",
    "first precedes each",
    "within background",
    "repeated outage",
]
"""New runs have only "full minutes" and "repeated outage". The others are now schedules of recipes."""
Stage = Literal["nothing", "migrations", "set-up"]
"""How much of an application's start a run takes over from an earlier one, in rising order."""
_TIME_OF_DAY: Final = re.compile(r"([01][0-9]|2[0-3])(:[0-5][0-9]){1,2}")

COMMON: Final = "Common options"
LOAD: Final = "The workload"
FAULTS: Final = "Faults"
VERDICT: Final = "The verdict"
SERVERS: Final = "The servers"
STORE: Final = "gong's own store"
RUNS: Final = "Runs and their results"
SECTIONS: Final = (COMMON, LOAD, FAULTS, VERDICT, SERVERS, STORE, RUNS)

OTHER_SPELLINGS: Final = {
    "nodes": "replicas",
    "faults": "nemesis",
    "fault_interval_s": "nemesis_interval_s",
}
"""Stored files have these names for the fields. Flags, tests, suites and adapters may use them too."""
_FIELDS: Final = {other: name for name, other in OTHER_SPELLINGS.items()}


@dataclass(frozen=True, slots=True)
class Option:
    """What an option has in addition to its name and its type."""

    default: Any
    """The value, or a function that returns it."""
    section: str
    """The heading under which the help lists the option."""
    help: str
    flag: str | None = None
    """By default, the flag is the name with hyphens and without the unit."""
    metavar: str | None = None
    shown_default: str | None = None
    """How the help describes the default, if the value does not say enough."""
    minimum: int = 1
    maximum: int | None = None
    """The range of an integer. A float must be finite and greater than 0."""


def option(default: object, section: str, help: str, **more: Any) -> Any:  # noqa: A002, ANN401
    """Declare a field. It is None until it is given, or until `RunOptions` sets the default."""
    return field(default=None, metadata={Option: Option(default, section, help, **more)})


@dataclass(frozen=True, kw_only=True)
class Options:
    """The options that have the same form in a `gong.Test` and in a stored run."""

    nodes: int = option(
        5,
        COMMON,
        "The number of nodes. For gong's own store, it is the number of replicas per shard.",
        maximum=15,
    )
    time_limit_s: float = option(
        20.0,
        COMMON,
        "The duration of the workload in seconds, counted from the first successful response.",
        shown_default="20; 60 for a stack",
    )
    seed: int = option(
        lambda: SystemRandom().randrange(1_000_000),
        COMMON,
        "The seed for the plan of faults and for each client's requests.",
        shown_default="random",
        minimum=0,
    )
    virtual_time: bool = option(
        False,
        RUNS,
        "Run gong's clients and the servers deterministically, on a clock that skips the waiting. "
        "The seed then decides the whole run, and all times are virtual.",
    )
    vary: bool = option(
        False,
        RUNS,
        "Draw the options that were not given from the seed, as each run of a search does.",
    )
    clients: int = option(
        20,
        COMMON,
        "The number of concurrent clients. Each has one operation in flight at a time, except with "
        "--protocol mdl, where it has up to 12.",
        shown_default="20; 6 for a stack",
        maximum=1000,
    )
    keys: int = option(
        BUSY_KEYS,
        LOAD,
        "The number of keys that the clients use.",
        shown_default="10, and up to 300 that are written only once",
        maximum=1_000_000,
    )
    rate: float | None = option(
        None,
        LOAD,
        "The maximum number of operations per second, over all clients.",
        metavar="OPS",
        shown_default="no limit; 5 for a stack",
    )
    commands: Sequence[str] = option(
        (),
        LOAD,
        "For test templates, a template from which a run draws its commands, or exactly the "
        "commands to run, each as TEMPLATE/FILE. It may be repeated.",
        flag="--command",
        metavar="NAME",
        shown_default="any template",
    )
    isolation: str | None = option(
        None,
        LOAD,
        "The isolation level to request from a SQL database: read-uncommitted, read-committed, "
        "repeatable-read or serializable.",
        metavar="LEVEL",
        shown_default="the database's own",
    )
    fault_interval_s: float | None = option(
        None,
        FAULTS,
        "Start a fault every S seconds, and end it after half of that time. A killed node "
        "restarts after half a second. If a new leader has taken over, the fault lasts until it "
        "serves, and the next fault may start later.",
        shown_default="lengths vary around the system's failover time",
    )
    start_time: str | None = option(
        None,
        FAULTS,
        "In virtual time, the time of day in UTC at which the servers start, for example shortly "
        "before a nightly job.",
        metavar="HH:MM:SS",
        shown_default="midnight",
    )
    overlap: bool | None = option(
        None, FAULTS, "Whether faults may overlap.", shown_default="only with `all` and `swarm`"
    )
    network: Literal["direct", "proxies", "namespaces"] = option(
        "direct",
        FAULTS,
        "How network faults are injected: with TCP proxies, or with a network namespace for each "
        "node. A direct network has no faults.",
        shown_default="chosen to suit the faults and the machine",
    )
    disk_model: Literal["ext4", "posix"] = option(
        "ext4",
        FAULTS,
        "What a power cut may lose: what ext4 can lose, or everything that POSIX allows.",
    )
    consistency: str | None = option(
        None,
        VERDICT,
        "The guarantee to check, such as causal. For transactions it is one or more isolation "
        "levels, such as serializable.",
        metavar="LEVEL,…",
        shown_default="what a SQL database documents for its --isolation, or else the default of "
        "the workload's model",
    )
    trust_stamps: bool = option(
        False,
        VERDICT,
        "Declare that the positions which the clients pass to gong.set_stamp give the order in "
        "which the operations took effect.",
        shown_default="what the adapter declares",
    )
    effect_within_s: float | None = option(
        None,
        VERDICT,
        "Declare that an operation with an unknown outcome takes effect within this many seconds "
        "of its call, or never.",
        shown_default="what the adapter declares",
    )
    max_unavailable_s: float | None = option(
        None,
        VERDICT,
        "Fail the run if the reads, the writes or a shard are unavailable for longer than this "
        "many seconds.",
        shown_default="no limit",
    )
    progress_within_s: float | None = option(
        None,
        VERDICT,
        "Fail the run if a connected majority serves no write for this many seconds while the "
        "other nodes are broken.",
        shown_default="what the adapter declares, or else undecided after 10",
    )
    known_failure: Sequence[str] | str | None = option(
        None,
        VERDICT,
        "Accept a finding that would fail the run or leave it undecided, as in 'no progress', "
        "'G2-item' or 'lost write after power-cut'. A regular expression accepts the crash reports "
        "and broken assertions that match it. The option may be repeated.",
        metavar="FAILURE",
    )
    expect_losses: bool = option(
        False,
        VERDICT,
        "Do not fail the run if the final reads cannot read acknowledged data, or miss it although "
        "the guarantee allows stale reads.",
    )
    busy_limit_s: float | None = option(
        None,
        VERDICT,
        "End the run as hung if one thread keeps it from going on for this many seconds. In "
        "virtual time, these are seconds of CPU time in which no operation succeeds.",
        shown_default="120, or less in a search",
    )
    fail_fast: bool = option(
        False,
        VERDICT,
        "Check the history during the run. At the first violation, stop without healing, and keep "
        "the data directories and logs as they are.",
    )
    full_length: bool = option(
        False,
        VERDICT,
        "Let the load go on until the time limit, even if a stack has already failed. gong then "
        "reads the effects only before and after the load, and tries invariants and models only at "
        "the end.",
    )
    check_time_limit_s: float | None = option(
        None,
        VERDICT,
        "The time limit in real seconds for checking the history against each guarantee, and for "
        "the invariants. A run that reaches it is undecided.",
        shown_default="300",
    )
    check_memory_limit_mb: float | None = option(
        None,
        VERDICT,
        "The limit on the resident memory of the process that checks the history. A run that "
        "reaches it is undecided.",
        flag="--check-memory-limit",
        metavar="MB",
        shown_default="75% of the memory of the machine or container, divided among the jobs",
    )
    start_from: Stage | None = option(  # noqa: RUF009 - it returns a field
        None,
        SERVERS,
        "In virtual time, reuse the application's files as they were after `migrations` or after "
        "`set-up`, or reuse `nothing`. State in memory is not restored.",
        shown_default="migrations; some runs of a search start from nothing",
    )
    hosts: Sequence[str] = option(
        (),
        SERVERS,
        "Run the nodes on these machines over SSH, one on each. Write NAME=ADDRESS to choose the "
        "address on which a node listens.",
        metavar="A,B,…",
        shown_default="this machine",
    )
    transport: str | None = option(
        None,
        SERVERS,
        "Reach the hosts with a command prefix instead of SSH, such as 'docker exec -i {host}'.",
        metavar="PREFIX",
    )
    protocol: str = option(
        "multipaxos",
        STORE,
        "The consensus protocol: multipaxos, mdl, epaxos, spaxos, or your own as MODULE:NAME. With "
        "mdl, each client session spans all shards.",
        metavar="NAME",
    )
    shards: int = option(
        1,
        STORE,
        "The number of replica groups among which the keys are divided. Server process n runs the "
        "nth replica of every shard.",
        maximum=20,
    )
    coordination: Literal["fast", "durable"] | None = option(
        None,
        STORE,
        "Whether shards wait for each other's logs (durable) or not (fast). Only for mdl.",
        shown_default="fast",
    )
    tls: bool = option(False, STORE, "Use TLS 1.3 for the replicas and their clients.")


@dataclass(frozen=True, kw_only=True)
class RunOptions(Options):
    """The options of a run as `run.json` stores them: with all defaults, and names for objects."""

    system: str = option(
        OWN,
        COMMON,
        "The system to test: a name from `gong list systems`, or your own adapter as "
        "FILE.py:CLASS.",
        metavar="NAME",
        shown_default=f"{OWN}, which is gong's own store",
    )
    workload: str = option(
        "kv",
        COMMON,
        "The operations that clients send: a name from `gong list workloads`, or your own as "
        "FILE.py:NAME.",
        metavar="NAME",
    )
    faults: tuple[str, ...] = option(
        (),
        COMMON,
        "The faults to inject, in rotation: names from `gong list faults`, or your own as "
        "FILE.py:NAME. `all` stands for most faults that the system and the machine support, and "
        "`swarm` for a few of them, injected densely. `all,-NAME` leaves one out.",
        metavar="A,B,…",
        shown_default="none",
    )
    settings: tuple[str, ...] = option(
        (),
        SERVERS,
        "A setting that the adapter passes to its servers, such as a parameter of PostgreSQL or a "
        "pragma of SQLite. It may be repeated.",
        flag="--setting",
        metavar="NAME=VALUE",
    )
    images: str | None = option(
        None,
        SERVERS,
        "Take the images of containers from the archives (`docker save`) and OCI layouts in this "
        "directory. The services of a Compose file then run in their images.",
        metavar="DIR",
    )
    test: str | None = option(
        None,
        RUNS,
        "The test to run, which may also be given as the argument.",
        metavar="FILE.py[:NAME]",
    )
    out: Path = option(  # noqa: RUF009 - it returns a field
        Path("runs"), RUNS, "The directory in which run directories are created."
    )
    image_ids: tuple[tuple[str, str], ...] = ()
    """The name and the ID of each image. A replay uses these even if the names have moved."""
    write_once_keys: int | None = None
    """The number of further keys that are written only once. By default, gong chooses it."""
    appends_and_deletes: bool = False
    """Whether gong's own store is sent these operations. Only the runs of old versions lack them."""
    lists_keys: bool = False
    """Whether its final reads include listings. Only the runs of old versions lack them."""
    extends_load: bool = False
    """Whether the user has set no time limit, so that the load goes on for each shard's failover."""
    awaits_failovers: bool = False
    """Whether the user has set no interval, so that the faults on the leader may be trials."""
    workload_file: str | None = None
    """The FILE.py:NAME of the workload, if `--workload` gave one."""
    fault_files: tuple[str, ...] = ()
    """The FILE.py:NAME of each fault that `--faults` gave in that form."""
    drawn_faults: tuple[str, ...] = ()
    """The kinds that a varied run injects in addition to the named ones, instead of a whole mix."""
    fault_order: FaultOrder | None = None
    """What the faults of a varied run wait for, in addition to their times in the plan."""
    trials: int | None = None
    """How often a varied run repeats its drill. The load then ends, even before the time limit."""
    drill_writes: int | None = None
    """How many writes a varied run's drill may send in order to reach the housekeeping."""
    watches_files: bool = False
    """Whether the nodes of a varied run's drill have gong's disks, so that it can aim at their files."""
    writes_per_key: int | None = None
    """After about so many writes, a varied run replaces a key. By default, the workload decides."""
    read_all_share: float | None = None
    """The share of a varied run's transactions that read all live keys and write nothing."""
    maintenance: tuple[str, ...] = ()
    """The methods from the adapter's `varied_maintenance` that a varied run calls."""
    maintenance_interval_s: float | None = None
    """The mean time between those calls. By default, it depends on the time limit."""
    choices: tuple[tuple[str, bool], ...] = ()
    """What a varied run could draw, each with whether it did. See `RunResult.choices`."""
    already_tried: tuple[str, ...] = ()
    """What earlier runs of a search have listed in `RunResult.tried`. This run prefers the rest."""
    handover: Handover | None = None
    """Where an earlier run of the same drill has ended."""

    def __post_init__(self) -> None:
        for name, declared in OPTIONS.items():
            if (value := getattr(self, name)) is None:
                value = declared.default() if callable(declared.default) else declared.default
            object.__setattr__(self, name, tuple(value) if isinstance(value, list) else value)

    @classmethod
    def of(cls, chosen: PartialOptions) -> Self:
        """Return the chosen options, with the defaults of all others."""
        values: dict[str, Any] = dict(chosen)
        return cls(**values)

    @classmethod
    def from_json(cls, stored: Mapping[str, object]) -> Self:
        """Undo `as_json`. Raises msgspec.ValidationError."""
        return msgspec.convert(partial_options(stored), cls, dec_hook=lambda kind, text: kind(text))

    def as_json(self) -> dict[str, Any]:
        """Return the options as a run stores them."""
        return as_stored(msgspec.to_builtins(self, enc_hook=str))

    def as_partial(self) -> PartialOptions:
        """Return all options in the form in which a job asks for them."""
        return partial_options(asdict(self))

    @property
    def named_faults(self) -> tuple[str, ...]:
        """The faults that were requested by name. A run proves little unless it injects each."""
        return tuple(n for n in self.faults if n not in {ALL, SWARM} and not n.startswith("-"))

    @property
    def exclusions(self) -> tuple[str, ...]:
        """The entries of `faults` that leave a kind out, each with its minus sign."""
        return tuple(name for name in self.faults if name.startswith("-"))

    @property
    def known_failures(self) -> Sequence[str]:
        """The values of `known_failure`, of which a test may give a single one."""
        given = self.known_failure or ()
        return [each for each in ([given] if isinstance(given, str) else given) if each]

    @property
    def is_maelstrom_test(self) -> bool:
        """Whether the run is one of `gong maelstrom test`."""
        return self.system.startswith(f"{MAELSTROM_TEST}:")

    @property
    def mixes_faults(self) -> bool:
        """Whether gong chooses the kinds of fault and their order."""
        return ALL in self.faults or SWARM in self.faults

    @property
    def limits_downtime(self) -> bool:
        """Whether faults are delayed so that the system serves for half of the run."""
        return self.mixes_faults and self.fault_interval_s is None and not self.vary


class PartialOptions(TypedDict, total=False):
    """Some of the fields of `RunOptions`, such as those that a user gave or that a search has drawn.

    A missing option is still open, whereas None is a decision: `rate=None` overrides a recommended
    rate. Python cannot derive this type from a dataclass, so a test keeps the two in agreement.
    """

    nodes: int
    time_limit_s: float
    seed: int
    virtual_time: bool
    vary: bool
    clients: int
    keys: int
    rate: float | None
    commands: Sequence[str]
    isolation: str | None
    fault_interval_s: float | None
    start_time: str | None
    overlap: bool | None
    network: Literal["direct", "proxies", "namespaces"]
    disk_model: Literal["ext4", "posix"]
    consistency: str | None
    trust_stamps: bool
    effect_within_s: float | None
    max_unavailable_s: float | None
    progress_within_s: float | None
    known_failure: Sequence[str] | str | None
    expect_losses: bool
    busy_limit_s: float | None
    fail_fast: bool
    full_length: bool
    check_time_limit_s: float | None
    check_memory_limit_mb: float | None
    start_from: Stage | None
    hosts: str | Sequence[str]
    transport: str | None
    protocol: str
    shards: int
    coordination: Literal["fast", "durable"] | None
    tls: bool
    system: str
    workload: str
    faults: str | Sequence[str]
    settings: tuple[str, ...]
    images: str | None
    test: str | None
    out: Path
    image_ids: tuple[tuple[str, str], ...]
    write_once_keys: int | None
    appends_and_deletes: bool
    lists_keys: bool
    extends_load: bool
    awaits_failovers: bool
    workload_file: str | None
    fault_files: tuple[str, ...]
    drawn_faults: tuple[str, ...]
    fault_order: FaultOrder | None
    trials: int | None
    drill_writes: int | None
    watches_files: bool
    writes_per_key: int | None
    read_all_share: float | None
    maintenance: tuple[str, ...]
    maintenance_interval_s: float | None
    choices: tuple[tuple[str, bool], ...]
    already_tried: tuple[str, ...]
    handover: Handover | None


def partial_options(values: Mapping[str, object]) -> PartialOptions:
    """Copy options whose names are known only at run time, such as those of flags or of a file.

    They may have their other spellings. This checks nothing: `validate` does so later, when the
    system has said which ranges apply.
    """
    return cast("PartialOptions", {_FIELDS.get(name, name): each for name, each in values.items()})


def as_stored(options: Mapping[str, object]) -> dict[str, Any]:
    """Copy options under the names that files have. `partial_options` undoes this."""
    return {OTHER_SPELLINGS.get(name, name): each for name, each in options.items()}


def without(options: PartialOptions, names: Collection[str]) -> PartialOptions:
    """Return a copy of the options in which these are open."""
    return partial_options({name: value for name, value in options.items() if name not in names})


TYPES: Final[Mapping[str, Any]] = {each.name: each.type for each in fields(RunOptions)}
OPTIONS: Final[Mapping[str, Option]] = {
    each.name: each.metadata[Option] for each in fields(RunOptions) if each.metadata
}
OWN_OPTIONS: Final = tuple(name for name, each in OPTIONS.items() if each.section == STORE)


def flags_of(name: str) -> tuple[str, ...]:
    """Return all flags of an option, with the preferred one first."""
    if flag := OPTIONS[name].flag:
        return (flag,)
    spellings = filter(None, (name, OTHER_SPELLINGS.get(name)))
    return tuple(f"--{each.removesuffix('_s').replace('_', '-')}" for each in spellings)


ALIASES: Final = {
    **{other: name for other, name in _FIELDS.items() if name in Options.__annotations__},
    "command": "commands",
    "check_memory_limit": "check_memory_limit_mb",
}
"""The fields of `Options` by the other names that `gong.Test` accepts, which follow from their flags."""


def validate(given: Mapping[str, Any], *, without_range: Collection[str] = ()) -> None:
    """Raise InputError for a field of `RunOptions` that has the wrong type or is out of range."""
    for name, value in given.items():
        if name not in TYPES:
            raise InputError(f"there is no option {name}; expected one of {', '.join(TYPES)}")
        if value is None or (name in {"faults", "hosts", "out"} and isinstance(value, str)):
            continue
        try:
            msgspec.convert(value, TYPES[name])
        except msgspec.ValidationError as why:
            raise InputError(f"the option {name} is {value!r}: {why}") from why
        if name not in without_range and (expected := _expected(name, value)):
            raise InputError(f"the option {name} is {value!r}; expected {expected}")


def _expected(name: str, value: Any) -> str | None:  # noqa: ANN401 - it has the type of its field
    """Describe the range of an option if the value is outside it."""
    if name == "known_failure":
        try:
            for each in [value] if isinstance(value, str) else value:
                re.compile(each)
        except (re.error, OverflowError, RecursionError) as why:
            return f"a regular expression ({why})"
    if name == "start_time" and not _TIME_OF_DAY.fullmatch(value):
        return "a time of day, such as 02:59:30"
    if TYPES[name] in (float, float | None):
        return None if 0 < value < inf else "a finite number greater than 0"
    if TYPES[name] not in (int, int | None):
        return None
    if name not in OPTIONS or (maximum := OPTIONS[name].maximum) is None:
        return None if value >= 0 else "an integer that is not negative"
    minimum = OPTIONS[name].minimum
    return None if minimum <= value <= maximum else f"an integer from {minimum} to {maximum:,}"

"""Turn the options of `gong maelstrom test` into those of a run, and explain those without effect."""

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress
from typing import Any, Final

from msgspec.structs import replace

lazy from gong.harness.adapters.catalogue import CLIENTS_PER_NODE
lazy from gong.harness.errors import InputError
lazy from gong.harness.faults.choices import ALL, SWARM
lazy from gong.harness.maelstrom.episodes import FAULTS, kinds_of
lazy from gong.harness.maelstrom.options import as_options, check_names, levels
lazy from gong.harness.maelstrom.protocol.adapter import Program
lazy from gong.harness.maelstrom.protocol.settings import DEFAULT_NODES, Settings
lazy from gong.harness.maelstrom.protocol.workloads import WORKLOADS, Binding

CLIENTS_MAX: Final = 1000
_OF_SSH: Final = ("username", "password", "ssh_private_key", "strict_host_key_checking", "no_ssh")
_OF_SOME_WORKLOADS: Final = (
    "topology",
    "consistency_models",
    "key_count",
    "max_txn_length",
    "max_writes_per_key",
    "recovery_s",
)
_DRAWN: Final = {
    "nodes": {"node_count", "nodes", "node", "nodes_file"},
    "clients": {"concurrency"},
    "keys": {"key_count"},
    "rate": {"rate"},
    "time_limit_s": {"time_limit_s"},
    "faults": {"nemesis"},
    "fault_interval_s": {"nemesis_interval_s"},
}
"""The options that a varied run may draw, each with the parameters that give it."""


def read_settings(
    options: Mapping[str, Any], given: Mapping[str, str]
) -> tuple[dict[str, Any], list[str]]:
    """Return the options of the run, and a note for each one without effect. Raises InputError.

    `given` maps the parameters that the user passed to their flags.
    """
    if options["leave_db_running"]:
        raise InputError("--leave-db-running is not supported: gong always stops the nodes")
    nodes = _nodes(options)
    parsed: dict[str, Any] = {
        "command": (options["program"], *options["arguments"]),
        "nodes": nodes,
        "clients": _clients(options["concurrency"], len(nodes)),
        "nemesis": _split(options["nemesis"]),
        "availability": _availability(options["availability"]),
        "consistency_models": (),
        "cas_chains": False,
    }
    fields = {name: options[name] for name in Settings.__struct_fields__ if name not in parsed}
    settings = Settings(**fields, **parsed)
    if problem := Program(settings.command).why_not_executable():
        raise InputError(problem, where="--bin")
    binding = WORKLOADS[settings.workload](settings)
    if "consistency_models" in binding.settings:
        named = ",".join(_split(options["consistency_models"]))
        settings = replace(settings, consistency_models=levels(named, settings.workload))
    run: dict[str, Any] = dict(as_options(settings))
    if "key_count" not in binding.settings:
        del run["keys"]
    if {ALL, SWARM} & {*settings.nemesis}:
        del run["fault_interval_s"]
    if options.get("vary"):
        run = _without_defaults(run, options, given)
    return run, [*_notes(settings, binding, given)]


def _without_defaults(
    run: Mapping[str, Any], options: Mapping[str, Any], given: Mapping[str, str]
) -> dict[str, Any]:
    """Leave out what the user did not pass, so that a varied run draws it."""
    kept = {n: value for n, value in run.items() if n not in _DRAWN or given.keys() & _DRAWN[n]}
    settings = [*run["settings"]]
    if "latency_ms" in given and not options["latency_ms"]:
        settings.append("latency=0")
    if "latency_distribution" in given:
        settings.append(f"latency-dist={options['latency_distribution']}")
    if "clients" in kept and "nodes" not in kept and options["concurrency"].endswith("n"):
        settings.append(f"{CLIENTS_PER_NODE}={kept.pop('clients') // run['nodes']}")
    return kept | {"settings": tuple(dict.fromkeys(settings))}


def _notes(settings: Settings, binding: Binding, given: Mapping[str, str]) -> Iterator[str]:
    for name, flag in given.items():
        if name in _OF_SSH:
            yield f"{flag} has no effect, because all nodes run on this machine"
        elif name == "logging_json":
            yield f"{flag} has no effect; pass --json to get the result as JSON"
        elif name in _OF_SOME_WORKLOADS and name not in binding.settings:
            yield f"{flag} has no effect on the workload {settings.workload}"
        elif name in {"nodes", "node", "nodes_file"} and "node_count" in given:
            yield f"{flag} has no effect, because --node-count overrides it"
        elif name == "latency_distribution" and not settings.latency_ms:
            yield f"{flag} has no effect without --latency"
        elif name == "nemesis_interval_s" and not settings.nemesis:
            yield f"{flag} has no effect without --faults"
    for name in settings.nemesis:
        if name in FAULTS and not kinds_of(name, settings):
            count = len(settings.nodes)
            nodes = "a single node" if count == 1 else f"only {count} nodes"
            yield f"--faults {name} has no effect on {nodes}"
        elif name in {ALL, SWARM} and "nemesis_interval_s" in given:
            yield f"--fault-interval has no effect with {name}, which varies the lengths"
    for word in settings.command[1:]:
        if word.startswith(("\N{EN DASH}", "\N{EM DASH}")):
            yield (
                f"{word} starts with a dash instead of a hyphen, so it is not an option: it is "
                "passed to the node"
            )


def _split(text: str | None) -> tuple[str, ...]:
    return tuple(part.strip() for part in (text or "").split(",") if part.strip())


def _nodes(options: Mapping[str, Any]) -> tuple[str, ...]:
    if options["node_count"] is not None:
        return tuple(f"n{number}" for number in range(options["node_count"]))
    file, listed = options["nodes_file"], options["nodes"]
    if file is None and listed is None and not options["node"]:
        return DEFAULT_NODES
    in_file = file.read_text(errors="replace").split() if file else ()
    nodes = (*in_file, *_split(listed), *options["node"])
    check_names(nodes)
    return nodes


def _clients(concurrency: str, nodes: int) -> int:
    found = re.fullmatch(r"([0-9]{1,9})(n?)", concurrency)
    if found is None:
        raise InputError(
            f"--concurrency: expected an integer, optionally followed by n, but got {concurrency!r}"
        )
    clients = int(found[1]) * (nodes if found[2] else 1)
    if not 0 < clients <= CLIENTS_MAX:
        raise InputError(f"--concurrency: expected 1 to {CLIENTS_MAX} clients, but got {clients}")
    return clients


def _availability(text: str | None) -> float | None:
    if text is None:
        return None
    with suppress(ValueError):
        share = 1.0 if text == "total" else float(text)
        if 0 <= share <= 1:
            return share
    raise InputError(f"--availability: expected total or a number from 0 to 1, but got {text!r}")

"""Convert between the settings of a Maelstrom test and the options of an ordinary run.

What `gong run` has no option for travels as `--setting NAME=VALUE`, under Maelstrom's name for it.
"""

import re
import shlex
from collections.abc import Mapping, Sequence
from typing import Final

import msgspec
from msgspec.structs import replace

from gong.checker import CheckerError, find_model
from gong.checker.models.maelstrom import PROMISES
from gong.harness.adapters.catalogue import MAELSTROM_TEST
from gong.harness.errors import InputError, as_input_error
from gong.harness.files.message_journal import is_client
from gong.harness.maelstrom.protocol.network import LATENCIES
from gong.harness.maelstrom.protocol.services import SERVICES
from gong.harness.maelstrom.protocol.settings import NODES_MAX, Settings
from gong.harness.maelstrom.protocol.topologies import TOPOLOGIES
from gong.harness.maelstrom.protocol.workloads import WORKLOADS
from gong.harness.planning.options import PartialOptions, partial_options
from gong.harness.run.factories.configuration import fault_names

_OPTIONS: Final = {
    "workload": "workload",
    "clients": "clients",
    "rate": "rate",
    "time_limit_s": "time_limit_s",
    "fault_interval_s": "nemesis_interval_s",
    "keys": "key_count",
}
_SETTINGS: Final = {
    "nodes": "nodes",
    "recovery-time": "recovery_s",
    "latency": "latency_ms",
    "latency-dist": "latency_distribution",
    "topology": "topology",
    "availability": "availability",
    "max-txn-length": "max_txn_length",
    "max-writes-per-key": "max_writes_per_key",
    "cas-chains": "cas_chains",
    "log-stderr": "log_stderr",
    "log-net-send": "log_net_send",
    "log-net-recv": "log_net_recv",
}
"""The field of `Settings` for each option of a run, and for each name of a `--setting`."""
_CHOICES: Final = {"workload": WORKLOADS, "latency_distribution": LATENCIES, "topology": TOPOLOGIES}


def as_options(settings: Settings) -> PartialOptions:
    """Return the options of the run that has these settings."""
    default = Settings(command=())
    values = {
        name: ",".join(value) if isinstance(value, tuple) else str(value).lower()
        for name, field in _SETTINGS.items()
        if (value := getattr(settings, field)) != getattr(default, field)
    }
    return {
        **partial_options({name: getattr(settings, field) for name, field in _OPTIONS.items()}),
        "system": f"{MAELSTROM_TEST}:{shlex.join(settings.command)}",
        "nodes": len(settings.nodes),
        "faults": settings.nemesis,
        "consistency": ",".join(settings.consistency_models) or None,
        "settings": tuple(f"{name}={value}" for name, value in values.items()),
    }


def as_settings(
    command: Sequence[str], given: PartialOptions, named: Mapping[str, str]
) -> Settings:
    """Return the settings for these options and `--setting`s. Raises InputError."""
    fields = {
        field: given.get(name) for name, field in _OPTIONS.items() if given.get(name) is not None
    }
    if fields.get("workload") == "kv":
        fields["workload"] = "lin-kv"
    fields |= {"command": command, "nemesis": fault_names(given.get("faults", ()))}
    with as_input_error(msgspec.ValidationError):
        settings = msgspec.convert(fields, Settings)
    for name, text in named.items():
        settings = _with_setting(settings, name, text)
    for field, choices in _CHOICES.items():
        if (value := getattr(settings, field)) not in choices:
            raise InputError(f"Maelstrom has no {field} {value!r}; expected {', '.join(choices)}")
    if (count := given.get("nodes") or len(settings.nodes)) != len(settings.nodes):
        settings = replace(
            settings, nodes=tuple(f"n{n + 1}" for n in range(min(count, NODES_MAX + 1)))
        )
    check_names(settings.nodes)
    settings = replace(settings, clients=given.get("clients") or len(settings.nodes))
    binding = WORKLOADS[settings.workload](settings)
    if "consistency_models" not in binding.settings:
        return settings
    return replace(settings, consistency_models=levels(given.get("consistency"), settings.workload))


def _with_setting(settings: Settings, name: str, text: str) -> Settings:
    if name not in _SETTINGS:
        raise InputError(f"--setting: {name!r} is not one of {', '.join(_SETTINGS)}")
    value = text.split(",") if name == "nodes" else text
    try:
        fields = msgspec.structs.asdict(settings) | {_SETTINGS[name]: value}
        return msgspec.convert(fields, Settings, strict=False)
    except msgspec.ValidationError as why:
        raise InputError(f"--setting {name}={text}: {str(why).partition(' - at ')[0]}") from why


def check_names(nodes: Sequence[str]) -> None:
    """Raise InputError unless these can be the names of the nodes."""
    if not 0 < len(nodes) <= NODES_MAX:
        raise InputError(f"--nodes: expected 1 to {NODES_MAX} names, but got {len(nodes)}")
    for name in nodes:
        if not re.fullmatch(r"\w[\w.-]{0,63}", name):
            raise InputError(f"--nodes: {name!r} is not a name of letters, digits, '.' and '-'")
        if is_client(name) or name in SERVICES:
            raise InputError(f"--nodes: {name} is the name of a client or a service")
        if nodes.count(name) > 1:
            raise InputError(f"--nodes: {name} is listed more than once")


def levels(text: str | None, workload: str) -> tuple[str, ...]:
    """Return the levels. For registers, the last one names the assumption that Maelstrom makes."""
    promise = PROMISES[workload]
    model, assumption = find_model(promise.model), promise.assumption
    try:
        return tuple(model.guarantee(model.guarantee(text or None) + assumption).split(","))
    except CheckerError as why:
        raise InputError(f"--consistency-models: {why}") from why

"""How a search varies a Maelstrom test."""

from dataclasses import replace
from typing import Final

from gong.harness.adapters.catalogue import CLIENTS_PER_NODE
from gong.harness.errors import as_input_error
from gong.harness.planning.draft import Draft, draw_mix, draw_size, fit_size
from gong.harness.planning.options import PartialOptions, RunOptions
from gong.harness.planning.recipes.servers import FOR_PROTOCOLS
from gong.harness.run.factories.configuration import settings_of

_LATENCIES_MS: Final = ("1", "3", "10")
"""The mean latencies of varied runs. They are far below the timeouts that nodes commonly have."""
_CHAINS_SHARE: Final = 0.75
"""The share of the runs with the setting `cas-chains`."""


def _draw_unnamed_size(draft: Draft) -> PartialOptions:
    """Draw the number of nodes, unless a setting names them."""
    return {} if "nodes" in _settings(draft) else draw_size(draft)


def _draw_messages(draft: Draft) -> PartialOptions:
    """Draw the latency and the form of the writes, and count the clients for the drawn size."""
    settings, random = _settings(draft), draft.choices.random
    drawn = PartialOptions()
    if per_node := settings.pop(CLIENTS_PER_NODE, None):
        nodes = draft.chosen.get("nodes") or len(settings["nodes"].split(","))
        with as_input_error(ValueError, where=f"--setting {CLIENTS_PER_NODE}"):
            drawn = draft.unless_chosen(clients=int(per_node) * nodes)
    if "latency" not in settings:
        latency = {"latency": random.choice(_LATENCIES_MS), "latency-dist": "exponential"}
        settings = latency | settings
    settings.setdefault("cas-chains", str(random.random() < _CHAINS_SHARE).lower())
    return drawn | {"settings": tuple(f"{name}={text}" for name, text in settings.items())}


def _complete_faults(draft: Draft) -> PartialOptions:
    """Add what Maelstrom leaves out. A named `kill` allows the other kills even in a run that lacks it."""
    return {"faults": draft.system.configure(draft.chosen).faults}


def _settings(draft: Draft) -> dict[str, str]:
    return settings_of(RunOptions(settings=draft.given.get("settings", ())))


FOR_MAELSTROM: Final = replace(
    FOR_PROTOCOLS, steps=(_draw_unnamed_size, _draw_messages, draw_mix, fit_size, _complete_faults)
)

"""Say which other kinds of fault a recorded one contains, so that no exclusion can be bypassed."""

from typing import Final

from gong.harness.faults.plan import PlannedFault

DISK_ERRORS: Final = ("disk-write-error", "disk-sync-error", "disk-read-error")
"""The kinds among which `disk-error` chooses."""
_WITHIN: Final = {
    "disk-error": DISK_ERRORS,
    **dict.fromkeys(("partition-one", "partition-half", "partition-leader"), ("partition",)),
    **dict.fromkeys(("partition-bridge", "partition-one-way"), ("partition",)),
    "kill-caller": ("kill",),
    "pause-caller": ("pause",),
    **dict.fromkeys(("http-503", "http-429", "http-504"), ("http-errors",)),
}


def effects_of(fault: PlannedFault) -> set[str]:
    """Return the kinds that a replay of an entry of a plan may inject."""
    effects = {fault.kind}
    for step in fault.steps or ():
        options = step.options or {}
        effects.add(step.kind)
        if step.kind == "crash":
            how = str(options.get("how", "kill")).replace(" ", "-")
            if how != "kill":  # `-kill` does not leave out the kills at crash points
                effects |= {how, "power-cut"}
            if options.get("together"):
                effects.add("kill-all" if how == "kill" else "power-cut-all")
        elif step.kind == "fail":
            effects.add(str(options.get("fault")))
        elif options.get("stalls"):
            effects |= {"stall-threads", "pause"}
        elif step.kind == "hand-over" or options.get("may_cut"):
            effects.add("partition-one")
    return effects | {each for name in effects for each in _WITHIN.get(name, ())}

"""What a run's verdict says about its disks."""

from collections.abc import Iterator, Mapping, Sequence
from functools import partial
from typing import Final

from gong.findings import UNLESS_FAILED, Finding, Kind
from gong.harness.cluster.disk.usage import Usage
from gong.harness.cluster.disk.volume import Loss

FILES: Final = "the files"
"""The subject of the gap that is left if the disk faults may have reached no node's data."""
_SHOWN_CUTS: Final = 3
_SHOWN_DETAILS: Final = 3
_SYNC_CAVEAT: Final = "Calls of sync() and syncfs() do not reach gong's file system."
_POSIX_CAVEAT: Final = "Unlike ext4, it makes a name durable only when its directory is synced."
_EXCLUSIVE_SYNCS: Final = (
    "Writes had to wait for each slow sync of their file, so a group commit that counts them as "
    "synced was not tested. gong lets them overlap only in fsync and fdatasync, and only if it may "
    "trace the server (see kernel.yama.ptrace_scope)."
)
_FULL_MAPPING: Final = "The server wrote only through memory mappings, which a full disk spares."
_REPLACEMENTS: Final = {
    "rename": ("renaming an unsynced file over it", "sync the new file before the rename"),
    "truncation": (
        "truncating and rewriting it without a sync",
        "write a new file, sync it, and rename it",
    ),
}


def describe_losses(model: str, losses: Mapping[str, Sequence[Loss]], log: str) -> list[str]:
    """Name the crash model and the first losses. `losses` holds each node's power cuts."""
    if not any(losses.values()):
        return []
    cuts = sorted(
        (number, node, loss)
        for node, of_node in losses.items()
        for number, loss in enumerate(of_node, 1)
        if loss.details
    )
    opening = f"Power cuts followed the {model} disk model"
    if not cuts:
        return [f"{opening}, and lost nothing."]
    sentences = [f"{opening}.", f"{log} lists what each one lost.", _SYNC_CAVEAT]
    if model == "posix" and any(loss.names for _, _, loss in cuts):
        sentences.insert(1, _POSIX_CAVEAT)
    first = [describe_loss(*cut, _SHOWN_DETAILS) for cut in cuts[:_SHOWN_CUTS]]
    return [" ".join(sentences), *first]


def describe_loss(number: int, node: str, loss: Loss, shown: int | None = None) -> str:
    """Return a sentence that lists what one power cut lost, or the first `shown` items of it."""
    details = list(loss.details[:shown])
    if omitted := loss.files + loss.names - len(details):
        details.append(f"and {omitted} more")
    lost = f"what was not synced: {'; '.join(details)}" if details else "nothing"
    return printable(f"Power cut {number} of {node} lost {lost}.")


def describe_failure(fault: str, node: str, calls: Sequence[str], total: int) -> str:
    """Return a sentence that lists the first of the `total` calls that a failing disk affected."""
    rest = [f"and {total - len(calls)} more"] if total > len(calls) else []
    return printable(f"Disk failure ({fault}) of {node} affected {'; '.join([*calls, *rest])}.")


def describe_unsupported(features: Mapping[str, str]) -> list[str]:
    """Name the features that servers were denied. `features` maps each to a file."""
    return [
        printable(f"gong's file system does not support {feature}, which a server used on {path}.")
        for feature, path in features.items()
    ]


def findings_about(usages: Mapping[str, Usage]) -> Iterator[Finding]:
    """Say how the nodes have used their disks, and what a pass therefore does not show."""
    yield from map(Finding.note, _describe_usage(usages))
    hint = partial(Finding.hint, outcomes=UNLESS_FAILED)  # beside a failure, it would mislead
    is_reached = any(each.is_synced for each in usages.values())
    for text in _describe_unreached(usages):
        yield hint(text) if is_reached else Finding.doubt(Kind.FAULT_GAP, text, FILES)
    yield from map(hint, _describe_luck(usages))


def _describe_usage(usages: Mapping[str, Usage]) -> list[str]:
    """Name the limits of the faults that matter for these nodes."""
    disks, notes = usages.values(), []
    if any(u.exclusive_syncs for u in disks) and not any(u.overlapped_syncs for u in disks):
        notes.append(_EXCLUSIVE_SYNCS)
    if any(u.stores_to_mapping and not u.calls_write and "full" in u.faults for u in disks):
        notes.append(_FULL_MAPPING)
    return notes


def _describe_unreached(usages: Mapping[str, Usage]) -> list[str]:
    """Name the nodes whose data the faults may not have reached."""
    if not any(usage.faults for usage in usages.values()):
        return []
    found = []
    if unused := [node for node, usage in usages.items() if not usage.is_written]:
        found.append(
            f"{', '.join(unused)} wrote no data under node.data during the load, so disk faults "
            "could not reach any; make the server keep its files in that directory"
        )
    if unsynced := [
        node
        for node, usage in usages.items()
        if usage.is_written and not usage.is_synced and "power-cut" in usage.faults
    ]:
        found.append(
            f"{', '.join(unsynced)} synced no file under node.data; if the server keeps its data "
            "in another directory, the power cuts did not reach it"
        )
    return found


def _describe_luck(usages: Mapping[str, Usage]) -> list[str]:
    """Name the files that have survived a power cut only because of the disk model."""
    found = []
    for how, (pattern, remedy) in _REPLACEMENTS.items():
        if node := next((node for node in usages if how in usages[node].replacements), None):
            found.append(
                f"{node} replaced {printable(usages[node].replacements[how])} by {pattern}, and "
                "read it after a power cut; gong kept the data, but on ext4 with dioread_nolock "
                f"(the default since Linux 5.6) the file can be all zeros; {remedy}"
            )
    return found


def printable(text: str) -> str:
    """Escape the control characters and undecodable bytes that a file name may contain."""
    return "".join(char if char.isprintable() else ascii(char)[1:-1] for char in text)

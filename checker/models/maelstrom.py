"""What each workload of Maelstrom promises. `gong maelstrom test` and the check of a store ask here."""

from typing import Final, NamedTuple


class Promise(NamedTuple):
    """How the history of one workload is checked."""

    model: str
    assumption: str = ""
    """What Maelstrom lets Elle assume, as a suffix for the isolation level."""
    model_in_store: str | None = None
    """The model for Maelstrom's own histories, if that has another name."""


PROMISES: Final = {
    "echo": Promise("echo"),
    "unique-ids": Promise("unique-ids"),
    "broadcast": Promise("eventual-set"),
    "g-set": Promise("eventual-set"),
    "g-counter": Promise("eventual-counter"),
    "pn-counter": Promise("eventual-counter"),
    "kafka": Promise("kafka-log"),
    # The two models agree on this workload's operations, and scripts read both names.
    "lin-kv": Promise("kv", model_in_store="cas-register"),
    "txn-list-append": Promise("txn-list-append"),
    "txn-rw-register": Promise("txn-rw-register", assumption="+wfr-keys"),
}
"""These names have a fixed meaning, whereas Jepsen's tests choose their own."""

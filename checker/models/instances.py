"""The instance of each built-in model, imported only when a check asks for it."""

# ruff: noqa: N811, PLC0415, PLR0912, PLR0915 - a table of imports, which mypy and editors can follow

from gong.checker.model import Model


def instance_of(name: str) -> Model:
    """Import and return the model that has this name in `BUILT_IN`."""
    model: Model
    match name:
        case "register":
            from gong.checker.models.register import MODEL as model
        case "cas-register":
            from gong.checker.models.cas_register import MODEL as model
        case "kv":
            from gong.checker.models.kv import MODEL as model
        case "fifo-queue":
            from gong.checker.models.fifo_queue import MODEL as model
        case "stack":
            from gong.checker.models.stack import MODEL as model
        case "priority-queue":
            from gong.checker.models.priority_queue import MODEL as model
        case "set":
            from gong.checker.models.set import MODEL as model
        case "mutex":
            from gong.checker.models.mutex import MODEL as model
        case "counter":
            from gong.checker.models.counter import MODEL as model
        case "append-list":
            from gong.checker.models.append_list import MODEL as model
        case "versioned-kv":
            from gong.checker.models.versioned_kv import MODEL as model
        case "revisioned-kv":
            from gong.checker.models.revisioned_kv import MODEL as model
        case "offset-log":
            from gong.checker.models.offset_log import MODEL as model
        case "swap-register":
            from gong.checker.models.swap_register import MODEL as model
        case "range-kv":
            from gong.checker.mvcc.range_kv import MODEL as model
        case "mvcc-kv":
            from gong.checker.mvcc.mvcc_kv import MODEL as model
        case "watch":
            from gong.checker.mvcc.watch import MODEL as model
        case "at-least-once-queue":
            from gong.checker.guarantees.at_least_once_queue import MODEL as model
        case "eventual-set":
            from gong.checker.guarantees.eventual_set import MODEL as model
        case "set-full":
            from gong.checker.guarantees.set_full import MODEL as model
        case "eventual-counter":
            from gong.checker.guarantees.eventual_counter import MODEL as model
        case "counter-bounds":
            from gong.checker.guarantees.counter_bounds import MODEL as model
        case "bank":
            from gong.checker.guarantees.bank import MODEL as model
        case "unique-ids":
            from gong.checker.guarantees.unique_ids import MODEL as model
        case "echo":
            from gong.checker.guarantees.echo import MODEL as model
        case "kafka-log":
            from gong.checker.guarantees.kafka_log import MODEL as model
        case "txn-list-append":
            from gong.checker.transactions.list_append import MODEL as model
        case "txn-rw-register":
            from gong.checker.transactions.rw_register import MODEL as model
        case _:
            raise KeyError(name)
    return model

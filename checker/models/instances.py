"""The instance of each built-in model, imported only when a check asks for it."""

from collections.abc import Callable
from typing import Final

lazy from gong.checker.guarantees import (
    at_least_once_queue,
    bank,
    counter_bounds,
    echo,
    eventual_counter,
    eventual_set,
    kafka_log,
    set_full,
    unique_ids,
)
lazy from gong.checker.model import Model
lazy from gong.checker.models import (
    append_list,
    cas_register,
    counter,
    fifo_queue,
    kv,
    mutex,
    offset_log,
    priority_queue,
    register,
    revisioned_kv,
    set as sets,
    stack,
    swap_register,
    versioned_kv,
)
lazy from gong.checker.mvcc import mvcc_kv, range_kv, watch
lazy from gong.checker.transactions import list_append, rw_register

_INSTANCES: Final[dict[str, Callable[[], Model]]] = {
    "register": lambda: register.MODEL,
    "cas-register": lambda: cas_register.MODEL,
    "kv": lambda: kv.MODEL,
    "fifo-queue": lambda: fifo_queue.MODEL,
    "stack": lambda: stack.MODEL,
    "priority-queue": lambda: priority_queue.MODEL,
    "set": lambda: sets.MODEL,
    "mutex": lambda: mutex.MODEL,
    "counter": lambda: counter.MODEL,
    "append-list": lambda: append_list.MODEL,
    "versioned-kv": lambda: versioned_kv.MODEL,
    "revisioned-kv": lambda: revisioned_kv.MODEL,
    "offset-log": lambda: offset_log.MODEL,
    "swap-register": lambda: swap_register.MODEL,
    "range-kv": lambda: range_kv.MODEL,
    "mvcc-kv": lambda: mvcc_kv.MODEL,
    "watch": lambda: watch.MODEL,
    "at-least-once-queue": lambda: at_least_once_queue.MODEL,
    "eventual-set": lambda: eventual_set.MODEL,
    "set-full": lambda: set_full.MODEL,
    "eventual-counter": lambda: eventual_counter.MODEL,
    "counter-bounds": lambda: counter_bounds.MODEL,
    "bank": lambda: bank.MODEL,
    "unique-ids": lambda: unique_ids.MODEL,
    "echo": lambda: echo.MODEL,
    "kafka-log": lambda: kafka_log.MODEL,
    "txn-list-append": lambda: list_append.MODEL,
    "txn-rw-register": lambda: rw_register.MODEL,
}


def instance_of(name: str) -> Model:
    """Import and return the model that has this name in `BUILT_IN`."""
    return _INSTANCES[name]()

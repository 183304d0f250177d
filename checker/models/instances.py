"""The instance of each built-in model, imported only when a check asks for it."""

# ruff: noqa: PLC0415

from collections.abc import Callable
from typing import Final

from gong.checker.model import Model


def _register() -> Model:
    from gong.checker.models.register import MODEL

    return MODEL


def _cas_register() -> Model:
    from gong.checker.models.cas_register import MODEL

    return MODEL


def _kv() -> Model:
    from gong.checker.models.kv import MODEL

    return MODEL


def _fifo_queue() -> Model:
    from gong.checker.models.fifo_queue import MODEL

    return MODEL


def _stack() -> Model:
    from gong.checker.models.stack import MODEL

    return MODEL


def _priority_queue() -> Model:
    from gong.checker.models.priority_queue import MODEL

    return MODEL


def _set() -> Model:
    from gong.checker.models.set import MODEL

    return MODEL


def _mutex() -> Model:
    from gong.checker.models.mutex import MODEL

    return MODEL


def _counter() -> Model:
    from gong.checker.models.counter import MODEL

    return MODEL


def _append_list() -> Model:
    from gong.checker.models.append_list import MODEL

    return MODEL


def _versioned_kv() -> Model:
    from gong.checker.models.versioned_kv import MODEL

    return MODEL


def _revisioned_kv() -> Model:
    from gong.checker.models.revisioned_kv import MODEL

    return MODEL


def _offset_log() -> Model:
    from gong.checker.models.offset_log import MODEL

    return MODEL


def _swap_register() -> Model:
    from gong.checker.models.swap_register import MODEL

    return MODEL


def _range_kv() -> Model:
    from gong.checker.mvcc.range_kv import MODEL

    return MODEL


def _mvcc_kv() -> Model:
    from gong.checker.mvcc.mvcc_kv import MODEL

    return MODEL


def _watch() -> Model:
    from gong.checker.mvcc.watch import MODEL

    return MODEL


def _at_least_once_queue() -> Model:
    from gong.checker.guarantees.at_least_once_queue import MODEL

    return MODEL


def _eventual_set() -> Model:
    from gong.checker.guarantees.eventual_set import MODEL

    return MODEL


def _set_full() -> Model:
    from gong.checker.guarantees.set_full import MODEL

    return MODEL


def _eventual_counter() -> Model:
    from gong.checker.guarantees.eventual_counter import MODEL

    return MODEL


def _counter_bounds() -> Model:
    from gong.checker.guarantees.counter_bounds import MODEL

    return MODEL


def _bank() -> Model:
    from gong.checker.guarantees.bank import MODEL

    return MODEL


def _unique_ids() -> Model:
    from gong.checker.guarantees.unique_ids import MODEL

    return MODEL


def _echo() -> Model:
    from gong.checker.guarantees.echo import MODEL

    return MODEL


def _kafka_log() -> Model:
    from gong.checker.guarantees.kafka_log import MODEL

    return MODEL


def _txn_list_append() -> Model:
    from gong.checker.transactions.list_append import MODEL

    return MODEL


def _txn_rw_register() -> Model:
    from gong.checker.transactions.rw_register import MODEL

    return MODEL


INSTANCES: Final[dict[str, Callable[[], Model]]] = {
    "register": _register,
    "cas-register": _cas_register,
    "kv": _kv,
    "fifo-queue": _fifo_queue,
    "stack": _stack,
    "priority-queue": _priority_queue,
    "set": _set,
    "mutex": _mutex,
    "counter": _counter,
    "append-list": _append_list,
    "versioned-kv": _versioned_kv,
    "revisioned-kv": _revisioned_kv,
    "offset-log": _offset_log,
    "swap-register": _swap_register,
    "range-kv": _range_kv,
    "mvcc-kv": _mvcc_kv,
    "watch": _watch,
    "at-least-once-queue": _at_least_once_queue,
    "eventual-set": _eventual_set,
    "set-full": _set_full,
    "eventual-counter": _eventual_counter,
    "counter-bounds": _counter_bounds,
    "bank": _bank,
    "unique-ids": _unique_ids,
    "echo": _echo,
    "kafka-log": _kafka_log,
    "txn-list-append": _txn_list_append,
    "txn-rw-register": _txn_rw_register,
}

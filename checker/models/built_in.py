"""One record for each built-in model, with all that the checker knows about it beyond its class.

To add a model, write its module and add its record here. A record names code by strings, so that a check
imports only what it needs. A user's model has no record, even if it has the name or the base class of a
built-in model, because its operations may mean something else.

The verifier keeps lists of its own, so that a mistake here cannot produce a valid certificate.
"""

from functools import cache
from importlib import import_module
from typing import Any, Final

from msgspec import Struct

from gong.checker.model import Model
from gong.checker.models.traits import Traits
from gong.checker.routes import OF_ITEMS, OF_LOCKS, OF_REGISTERS, OF_SUMS, OF_TEXTS, Plan


class Record(Struct, frozen=True):
    """What is known about a built-in model."""

    module: str
    """The module under `gong.checker` whose `MODEL` is an instance."""
    traits: Traits = Traits()
    plan: Plan = Plan()
    """By default, a sequential specification goes directly to the general search."""
    flow: str | None = None
    """The name of a `Flow` in `gong.checker.input.value_flow`, if arguments and results nest values."""
    aliases: tuple[str, ...] = ()
    """The names that other tools use for the model."""

    @property
    def is_basic(self) -> bool:
        """Whether it is a sequential specification whose arguments and results are plain values."""
        return self.flow is None


_VERSIONED: Final = Traits(has_versions=True, updates_have_results=True, put_with_result="set")
_REVISIONED: Final = Traits(updates_have_results=True, put_with_result="set")
_BY_VERSIONS: Final = Plan(first=("versions",))

BUILT_IN: Final = {
    "register": Record(
        "models.register", Traits(is_register=True), Plan(OF_REGISTERS, ("register-zones",))
    ),
    "cas-register": Record(
        "models.cas_register", Traits(is_register=True), Plan(OF_REGISTERS, ("register-zones",))
    ),
    "kv": Record(
        "models.kv",
        Traits(is_register=True, appends_text=True),
        Plan((*OF_TEXTS, *OF_REGISTERS), ("register-zones", "appended-text", "equal-pieces")),
    ),
    "fifo-queue": Record(
        "models.fifo_queue",
        Traits(is_collection=True, is_fifo=True),
        Plan(OF_ITEMS, ("distinct-queue", "retried-queue", "exact-collection", "greedy-queue")),
    ),
    "stack": Record(
        "models.stack",
        Traits(is_collection=True),
        Plan(OF_ITEMS, ("distinct-stack", "exact-collection")),
    ),
    "priority-queue": Record(
        "models.priority_queue",
        Traits(is_collection=True, is_ranked=True),
        Plan(OF_ITEMS, ("distinct-priority-queue", "exact-collection", "greedy-priority-queue")),
    ),
    "set": Record(
        "models.set",
        Traits(is_set=True, has_elements=True, alternates=True),
        Plan(
            OF_ITEMS, ("set-elements", "set-reads", "few-elements"), "variants.silent_adds:choose"
        ),
    ),
    "mutex": Record(
        "models.mutex",
        Traits(is_lock=True, alternates=True),
        Plan(OF_LOCKS, ("unowned-mutex", "owned-mutex")),
    ),
    "counter": Record(
        "models.counter",
        Traits(is_counter=True),
        Plan(OF_SUMS, ("equal-steps", "different-steps"), "variants.counter_sums:choose"),
    ),
    "append-list": Record(
        "models.append_list",
        Traits(is_list=True, has_elements=True),
        Plan(OF_ITEMS, ("appended-list", "prefixes")),
    ),
    # Writes that return a result
    "versioned-kv": Record("versioned.versioned_kv", _VERSIONED, _BY_VERSIONS, flow="VERSIONS"),
    "revisioned-kv": Record("versioned.revisioned_kv", _VERSIONED, _BY_VERSIONS, flow="VERSIONS"),
    "offset-log": Record(
        "versioned.offset_log", Traits(updates_have_results=True), _BY_VERSIONS, flow="ELEMENTS"
    ),
    "swap-register": Record(
        "models.swap_register",
        Traits(has_swaps=True, updates_have_results=True, put_with_result="swap"),
        flow="SWAPS",
    ),
    # Ranges of keys
    "range-kv": Record("ranges.range_kv", flow="RANGES"),
    "mvcc-kv": Record("ranges.mvcc_kv", _REVISIONED, flow="REVISIONS"),
    "watch": Record("ranges.watch", _REVISIONED, flow="REVISIONS", aliases=("change-feed",)),
    # Weaker guarantees
    "at-least-once-queue": Record(
        "guarantees.at_least_once_queue", flow="ELEMENTS", aliases=("total-queue",)
    ),
    "eventual-set": Record(
        "guarantees.eventual_set", flow="ELEMENTS", aliases=("g-set", "broadcast")
    ),
    "set-full": Record("guarantees.set_full", flow="ELEMENTS"),
    "eventual-counter": Record(
        "guarantees.eventual_counter", flow="NOTHING", aliases=("g-counter", "pn-counter")
    ),
    "counter-bounds": Record("guarantees.counter_bounds", flow="NOTHING"),
    "bank": Record("guarantees.bank", flow="NOTHING"),
    "unique-ids": Record("guarantees.unique_ids", flow="NOTHING"),
    "echo": Record("guarantees.echo", flow="NOTHING"),
    "kafka-log": Record(
        "guarantees.kafka_log",
        Traits(has_keys_as_strings=True),
        flow="MESSAGES",
        aliases=("kafka",),
    ),
    # Transactions
    "txn-list-append": Record(
        "transactions.list_append",
        Traits(is_transactional=True),
        flow="LIST_TRANSACTIONS",
        aliases=("list-append",),
    ),
    "txn-rw-register": Record(
        "transactions.rw_register",
        Traits(is_transactional=True),
        flow="REGISTER_TRANSACTIONS",
        aliases=("rw-register",),
    ),
}
"""The models that a user can name."""

_RECORDS: Final = BUILT_IN | {
    "set that answers nothing": Record(
        "models.set", Traits(is_set=True), Plan(per_key=("silent-elements",))
    )
}
"""This includes the variants that the checker chooses itself, if they have a name of their own."""

_NO_RECORD: Final = Record(module="")


def record_of(model: Model) -> Record:
    """Return the record of a built-in model, and an empty record for any other."""
    record = _RECORDS.get(getattr(model, "name", ""), _NO_RECORD)
    return record if _is_beside(type(model).__module__, record.module) else _NO_RECORD


@cache
def _is_beside(module: str, recorded: str) -> bool:
    """Whether both are in one package. Variants of a model share its name and its package."""
    return module.startswith(f"gong.checker.{recorded.partition('.')[0]}.")


def traits_of(model: Model) -> Traits:
    """Return the traits of a built-in model, and none for any other."""
    return record_of(model).traits


@cache
def load(place: str) -> Any:  # noqa: ANN401 - each table says what its places hold
    """Import `module:name`, where the module is relative to `gong.checker`."""
    module, _, name = place.partition(":")
    return getattr(import_module(f"gong.checker.{module}"), name)

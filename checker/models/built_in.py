"""One record for each built-in model, with all that the checker knows about it beyond its class.

To add a model, write its module and add its record here. A record names code by strings, so that a check
imports only what it needs. A record belongs to exactly one class. A user's model has none, even if it has
the name or the base class of a built-in model, because its operations may mean something else.

The verifier keeps lists of its own, so that a mistake here cannot produce a valid certificate.
"""

from functools import cache, partial
from importlib import import_module
from typing import Any, Final

from msgspec import Struct
from msgspec.structs import replace

from gong.checker.model import Model
from gong.checker.models.routes import OF_ITEMS, OF_LOCKS, OF_REGISTERS, OF_SUMS, OF_TEXTS, Plan
from gong.checker.models.traits import Traits


class Record(Struct, frozen=True):
    """What is known about a built-in model."""

    place: str
    """The model's class, as `load` takes it. The `MODEL` of its module is an instance."""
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


_elementary: Final = partial(Traits, fits_columns=True, has_common_operations=True)
_VERSIONED: Final = Traits(has_versions=True, updates_have_results=True, put_with_result="set")
_REVISIONED: Final = Traits(updates_have_results=True, put_with_result="set")
_BY_VERSIONS: Final = Plan(first=("versions",))

BUILT_IN: Final = {
    "register": Record(
        "models.register:Register",
        _elementary(is_register=True),
        Plan(OF_REGISTERS, ("register-zones",)),
    ),
    "cas-register": Record(
        "models.cas_register:CasRegister",
        _elementary(is_register=True),
        Plan(OF_REGISTERS, ("register-zones",)),
    ),
    "kv": Record(
        "models.kv:KeyValue",
        _elementary(is_register=True, appends_text=True),
        Plan((*OF_TEXTS, *OF_REGISTERS), ("register-zones", "appended-text", "equal-pieces")),
    ),
    "fifo-queue": Record(
        "models.fifo_queue:FifoQueue",
        _elementary(is_collection=True, is_fifo=True),
        Plan(OF_ITEMS, ("distinct-queue", "retried-queue", "exact-collection", "greedy-queue")),
    ),
    "stack": Record(
        "models.stack:Stack",
        _elementary(is_collection=True),
        Plan(OF_ITEMS, ("distinct-stack", "exact-collection")),
    ),
    "priority-queue": Record(
        "models.priority_queue:PriorityQueue",
        _elementary(is_collection=True, is_ranked=True),
        Plan(OF_ITEMS, ("distinct-priority-queue", "exact-collection", "greedy-priority-queue")),
    ),
    "set": Record(
        "models.set:Set",
        _elementary(is_set=True, has_elements=True, alternates=True),
        Plan(
            OF_ITEMS,
            ("set-elements", "set-reads", "few-elements"),
            "linearizability.variants.silent_adds:choose",
        ),
    ),
    "mutex": Record(
        "models.mutex:Mutex",
        _elementary(is_lock=True, alternates=True),
        Plan(OF_LOCKS, ("unowned-mutex", "owned-mutex")),
    ),
    "counter": Record(
        "models.counter:Counter",
        _elementary(is_counter=True),
        Plan(
            OF_SUMS,
            ("equal-steps", "different-steps"),
            "linearizability.variants.counter_sums:choose",
        ),
    ),
    "append-list": Record(
        "models.append_list:AppendList",
        _elementary(is_list=True, has_elements=True),
        Plan(OF_ITEMS, ("appended-list", "prefixes")),
    ),
    # Writes that return a result
    "versioned-kv": Record(
        "models.versioned_kv:VersionedKeys", _VERSIONED, _BY_VERSIONS, flow="VERSIONS"
    ),
    "revisioned-kv": Record(
        "models.revisioned_kv:RevisionedKeys", _VERSIONED, _BY_VERSIONS, flow="VERSIONS"
    ),
    "offset-log": Record(
        "models.offset_log:OffsetLog",
        Traits(reads_take_argument=True, updates_have_results=True),
        _BY_VERSIONS,
        flow="ELEMENTS",
    ),
    "swap-register": Record(
        "models.swap_register:SwapRegister",
        _elementary(has_swaps=True, updates_have_results=True, put_with_result="swap"),
        flow="SWAPS",
    ),
    # Ranges of keys
    "range-kv": Record("mvcc.range_kv:RangeStore", flow="RANGES"),
    "mvcc-kv": Record("mvcc.mvcc_kv:MvccStore", _REVISIONED, flow="REVISIONS"),
    "watch": Record(
        "mvcc.watch:ChangeFeed", _REVISIONED, flow="REVISIONS", aliases=("change-feed",)
    ),
    # Weaker guarantees
    "at-least-once-queue": Record(
        "guarantees.at_least_once_queue:AtLeastOnceQueue", flow="ELEMENTS", aliases=("total-queue",)
    ),
    "eventual-set": Record(
        "guarantees.eventual_set:EventualSet", flow="ELEMENTS", aliases=("g-set", "broadcast")
    ),
    "set-full": Record("guarantees.set_full:SetFull", flow="ELEMENTS"),
    "eventual-counter": Record(
        "guarantees.eventual_counter:EventualCounter",
        flow="NOTHING",
        aliases=("g-counter", "pn-counter"),
    ),
    "counter-bounds": Record("guarantees.counter_bounds:CounterBounds", flow="NOTHING"),
    "bank": Record("guarantees.bank:Bank", flow="NOTHING"),
    "unique-ids": Record("guarantees.unique_ids:UniqueIds", flow="NOTHING"),
    "echo": Record("guarantees.echo:Echo", flow="NOTHING"),
    "kafka-log": Record(
        "guarantees.kafka_log:KafkaLog",
        Traits(has_keys_as_strings=True),
        flow="MESSAGES",
        aliases=("kafka",),
    ),
    # Transactions
    "txn-list-append": Record(
        "transactions.list_append:ListAppend",
        Traits(is_transactional=True),
        flow="LIST_TRANSACTIONS",
        aliases=("list-append",),
    ),
    "txn-rw-register": Record(
        "transactions.rw_register:RwRegister",
        Traits(is_transactional=True),
        flow="REGISTER_TRANSACTIONS",
        aliases=("rw-register",),
    ),
}
"""The models that a user can name."""

_VARIANTS: Final = (
    replace(BUILT_IN["set"], place="models.set:AlwaysChangingSet"),
    Record("models.set:SilentSet", _elementary(is_set=True), Plan(per_key=("silent-elements",))),
    replace(BUILT_IN["counter"], place="models.counter:SilentCounter"),
    Record("models.counter:SumAfter", _elementary()),
    Record("models.counter:SumBefore", _elementary()),
    Record("linearizability.search.coupled_keys:CoupledKeys"),
    Record("linearizability.variants.silent_set:_Element"),
    Record("linearizability.shrink.counting:CountModel"),
)
"""The models that the checker chooses or builds itself."""

_RECORDS: Final = {f"gong.checker.{r.place}": r for r in (*BUILT_IN.values(), *_VARIANTS)}

_NO_RECORD: Final = Record(place="")


def record_of(model: Model) -> Record:
    """Return the record of a built-in model, and an empty record for any other."""
    kind = type(model)
    return _RECORDS.get(f"{kind.__module__}:{kind.__qualname__}", _NO_RECORD)


def is_built_in(model: Model) -> bool:
    """Whether the model's class is one of gong's own. A subclass of one is not."""
    return record_of(model) is not _NO_RECORD


def traits_of(model: Model) -> Traits:
    """Return the traits of a built-in model, and none for any other."""
    return record_of(model).traits


@cache
def load(place: str) -> Any:  # noqa: ANN401 - each table says what its places hold
    """Import `module:name`, where the module is relative to `gong.checker`."""
    module, _, name = place.partition(":")
    return getattr(import_module(f"gong.checker.{module}"), name)

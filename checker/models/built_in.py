"""One record for each built-in model, with all that the checker knows about it beyond its class.

To add a model, write its module, add its record here, and list it in `instances`. This module imports no
model, so that a check loads only what it needs. A record belongs to exactly one class. A user's model has none, even if it has
the name or the base class of a built-in model, because its operations may mean something else.

The verifier keeps lists of its own, so that a mistake here cannot produce a valid certificate.
"""

from collections.abc import Callable
from enum import Enum, auto
from functools import partial
from typing import Final

from msgspec import Struct

from gong.checker.models.routes import OF_ITEMS, OF_REGISTERS, OF_SUMS, SWEPT, Plan
from gong.checker.models.traits import Traits
lazy from gong.checker.model import Model


class Nesting(Enum):
    """Each of these has a `Flow` in `gong.checker.input.value_flow`."""

    VERSIONS = auto()
    ELEMENTS = auto()
    SWAPS = auto()
    RANGES = auto()
    REVISIONS = auto()
    NOTHING = auto()
    MESSAGES = auto()
    LIST_TRANSACTIONS = auto()
    REGISTER_TRANSACTIONS = auto()


class Record(Struct, frozen=True):
    """What is known about a built-in model."""

    traits: Traits = Traits()
    plan: Plan = Plan()
    """By default, a sequential specification goes directly to the general search."""
    flow: Nesting | None = None
    """How arguments and results nest values, if they do."""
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
        _elementary(is_register=True),
        Plan(OF_REGISTERS, ("register-zones",)),
    ),
    "cas-register": Record(
        _elementary(is_register=True),
        Plan(OF_REGISTERS, ("register-zones",)),
    ),
    "kv": Record(
        _elementary(is_register=True, appends_text=True),
        Plan(OF_REGISTERS, ("register-zones", "appended-text", "equal-pieces")),
    ),
    "fifo-queue": Record(
        _elementary(is_collection=True, is_fifo=True),
        Plan(OF_ITEMS, ("distinct-queue", "retried-queue", "exact-collection", "greedy-queue")),
    ),
    "stack": Record(
        _elementary(is_collection=True),
        Plan(OF_ITEMS, ("distinct-stack", "exact-collection")),
    ),
    "priority-queue": Record(
        _elementary(is_collection=True, is_ranked=True),
        Plan(OF_ITEMS, ("distinct-priority-queue", "exact-collection", "greedy-priority-queue")),
    ),
    "set": Record(
        _elementary(is_set=True, has_elements=True, alternates=True),
        Plan(
            OF_ITEMS,
            ("set-elements", "set-reads", "few-elements"),
            "silent-adds",
        ),
    ),
    "mutex": Record(
        _elementary(is_lock=True, alternates=True),
        Plan(SWEPT, ("unowned-mutex", "owned-mutex")),
    ),
    "counter": Record(
        _elementary(is_counter=True),
        Plan(OF_SUMS, ("equal-steps", "different-steps"), "counter-sums"),
    ),
    "append-list": Record(
        _elementary(is_list=True, has_elements=True),
        Plan(SWEPT, ("appended-list", "prefixes")),
    ),
    # Writes that return a result
    "versioned-kv": Record(_VERSIONED, _BY_VERSIONS, flow=Nesting.VERSIONS),
    "revisioned-kv": Record(_VERSIONED, _BY_VERSIONS, flow=Nesting.VERSIONS),
    "offset-log": Record(
        Traits(reads_take_argument=True, updates_have_results=True),
        _BY_VERSIONS,
        flow=Nesting.ELEMENTS,
    ),
    "swap-register": Record(
        _elementary(has_swaps=True, updates_have_results=True, put_with_result="swap"),
        flow=Nesting.SWAPS,
    ),
    # Ranges of keys
    "range-kv": Record(flow=Nesting.RANGES),
    "mvcc-kv": Record(_REVISIONED, flow=Nesting.REVISIONS),
    "watch": Record(_REVISIONED, flow=Nesting.REVISIONS, aliases=("change-feed",)),
    # Weaker guarantees
    "at-least-once-queue": Record(flow=Nesting.ELEMENTS, aliases=("total-queue",)),
    "eventual-set": Record(flow=Nesting.ELEMENTS, aliases=("g-set", "broadcast")),
    "set-full": Record(flow=Nesting.ELEMENTS),
    "eventual-counter": Record(
        flow=Nesting.NOTHING,
        aliases=("g-counter", "pn-counter"),
    ),
    "counter-bounds": Record(flow=Nesting.NOTHING),
    "bank": Record(flow=Nesting.NOTHING),
    "unique-ids": Record(flow=Nesting.NOTHING),
    "echo": Record(flow=Nesting.NOTHING),
    "kafka-log": Record(
        Traits(has_keys_as_strings=True),
        flow=Nesting.MESSAGES,
        aliases=("kafka",),
    ),
    # Transactions
    "txn-list-append": Record(
        Traits(is_transactional=True),
        flow=Nesting.LIST_TRANSACTIONS,
        aliases=("list-append",),
    ),
    "txn-rw-register": Record(
        Traits(is_transactional=True),
        flow=Nesting.REGISTER_TRANSACTIONS,
        aliases=("rw-register",),
    ),
}
"""The models that a user can name."""

# The checker chooses these variants of `set` and `counter` itself.
SILENT_SET: Final = Record(_elementary(is_set=True), Plan(per_key=("silent-elements",)))
SUMS: Final = Record(_elementary())

_RECORDS: Final[dict[type[Model], Record]] = {}
"""Each class enters when it is defined, and so before it has an instance to look up."""

_NO_RECORD: Final = Record(plan=Plan(search="user-models"))


def has_record[ModelClass: type[Model]](record: Record) -> Callable[[ModelClass], ModelClass]:
    """Declare a class to be one of gong's own models. Its subclasses do not inherit that."""

    def declare(kind: ModelClass) -> ModelClass:
        _RECORDS[kind] = record
        return kind

    return declare


def record_of(model: Model) -> Record:
    """Return the record of a built-in model, and for any other that of users' models."""
    return _RECORDS.get(type(model), _NO_RECORD)


def is_built_in(model: Model) -> bool:
    """Whether the model's class is one of gong's own. A subclass of one is not."""
    return record_of(model) is not _NO_RECORD


def traits_of(model: Model) -> Traits:
    """Return the traits of a built-in model, and none for any other."""
    return record_of(model).traits

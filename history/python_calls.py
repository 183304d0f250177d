"""`PythonCall`: what an operation does not say about the call of a Python method.

An operation's `value` and `output` are plain data, which any model can read. They do not show the names
and types of the arguments, or the class of an exception. Only a model that is an ordinary class reads
those. The other fields say what was left out to make a call fit a built-in operation.
"""

from typing import Any, Final, Literal

from msgspec import Struct, structs

FIELD: Final = "pycall"
"""The field of an event that holds the record."""

OUTSIDE_STATE: Final = "outside_state"
"""The header field that lists the state outside the object which changed during a recording."""

SOLE_INSTANCE: Final = "sole_instance"
"""The header field that names the model's class, if one unmodified instance of it got all calls."""

INSTANCE: Final = "instance"
"""The header field about an object of the model's class or of a subclass. `class` names the model, `first_state`
has digests of the attributes before the first call, and `unseen_changes` lists the fields of each `unseen.Change`.
`has_one_thread` says that the processes are tasks of one thread."""

FORWARDED: Final = "forwarded"
"""The header field that lists the methods and properties which were used without being recorded."""

UNRECORDED: Final = "unrecorded"
"""The header field that lists the first calls that were not recorded, and may have changed the object. Each is an
`unrecorded.Note`."""

UNCHECKED: Final = "unchecked"
"""The header field that lists the forwarded methods which a test has evidently meant to be checked."""

LACKS_WORKER: Final = "lacks_worker"
"""The header field that says where a worker process has created a recording of its own."""

WAIT_PARAMETERS: Final = frozenset({"block", "blocking", "timeout"})
"""These usually say only how a method waits. They are not in `value`, and a model need not have them."""

_TIMEOUTS: Final = frozenset(
    {"multiprocessing.context.TimeoutError", "subprocess.TimeoutExpired", "trio.TooSlowError"}
)
"""The timeouts of the standard library and of Trio that do not derive from `TimeoutError`."""

Role = Literal["position", "name", "extra", "same", "default"]
"""How an argument was given: by position, by name, by a name that only `**others` takes, with the value
that is its default anyway, or not at all."""

Argument = tuple[str | None, Role, Any]
"""The name of a parameter if it has one, a role, and a value as `gong.history.typed_values` encodes it."""


class PythonCall(Struct, frozen=True, kw_only=True, omit_defaults=True):
    """In a file, the invocation has the fields up to `process`, and the response has the others."""

    arguments: tuple[Argument, ...] | None = None
    """In the order of the method's parameters. If this is None, `value` says all there is to know."""
    is_instance: bool = False
    """Whether the object is an instance of the class that is the model."""
    is_bound: bool = False
    """Whether `value` was made to fit a built-in operation, and so is not the list of the arguments."""
    unclear: tuple[str, str] | None = None
    """The arguments for which that operation has no place, and a mapping that declares them irrelevant."""
    process: int | str | None = None
    """The process that made the call, if the file has another one, as it must after an unknown outcome."""
    raised: str | None = None
    """The name of the class of the exception that ended the call."""
    stays_unknown: bool = False
    """Whether the exception is known not to be a result, as a timeout is."""
    has_set: bool = False
    """Whether the result was or contained a set, which `output` shows as a list."""
    cas: Literal["null", "argument"] | None = None
    """What a method named `cas` returned, if `output` has true in its place."""
    is_block: bool = False
    """Whether a `with` statement made the call, so that `output` is true whatever the method returned."""
    default: Any = None
    """The encoded result, if it was the caller's default. `output` then has null, or the same stored value."""
    objects: tuple[int | None, ...] | None = None
    """For each of the `identities.objects_in` the result, its number if the recorded object has created it."""


_NOTHING: Final = PythonCall()


def joined(invoked: PythonCall | None, ended: PythonCall | None) -> PythonCall | None:
    """Combine the records of an invocation and its response."""
    if invoked is None or invoked.arguments is None:
        return ended
    return _with_arguments(ended or _NOTHING, invoked)


def _with_arguments(call: PythonCall, source: PythonCall) -> PythonCall:
    return structs.replace(
        call, arguments=source.arguments, is_instance=source.is_instance,
        is_bound=source.is_bound, unclear=source.unclear,
    )  # fmt: skip


def of_response(call: PythonCall | None) -> PythonCall | None:
    """Return the part of a record that belongs to the response."""
    ended = call and _with_arguments(call, _NOTHING)
    return None if ended == _NOTHING else ended


def of_invocation(call: PythonCall | None, process: int | str | None) -> PythonCall | None:
    """Return the part of a record that belongs to the invocation."""
    if call is None or call.arguments is None:
        return None if process is None else PythonCall(process=process)
    return _with_arguments(PythonCall(process=process), call)


def is_interruption(error: BaseException) -> bool:
    """Whether an exception is a timeout, a broken connection or a cancellation, or was caused by one."""
    chain: list[BaseException] = []
    cause: BaseException | None = error
    while cause is not None and not any(cause is one for one in chain):
        chain.append(cause)
        cause = cause.__cause__ or cause.__context__
    is_lost = any(isinstance(one, TimeoutError | ConnectionError) for one in chain)
    is_lost |= any(f"{type(one).__module__}.{type(one).__name__}" in _TIMEOUTS for one in chain)
    return is_lost or not isinstance(error, Exception)

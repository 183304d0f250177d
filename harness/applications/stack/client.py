"""The base class of the client with which a test calls a stack."""

from collections.abc import Mapping
from types import CodeType
from typing import Any, ClassVar, Literal

from gong.harness.adapters import Node, NotExecuted
from gong.harness.applications.stack.handles import Handle, OperationState
from gong.harness.cluster.session import TracksOperations


class StackClient(TracksOperations):
    """A client with one attribute for each role that has a port. Add a method for each operation.

    A service has `get`, `post`, `put`, `patch`, `delete` and `request`. A SQL database has `query`,
    and Redis has `command`. Every role has `url` and `address`. The attributes exist already when a
    subclass's `__init__` is called, without arguments. Operations and `close` may be `async def`.
    """

    definite: ClassVar[tuple[type[BaseException], ...]] = ()
    """The exceptions of your own client library that prove that an operation had no effect."""
    async_library: ClassVar[Literal["asyncio", "trio"] | None] = None
    """The library on which async methods run. By default, the imports of the module decide."""

    prepared: Any = None
    """What the stack's `set_up` has returned, such as tokens or the IDs of products."""

    _handles: Mapping[str, Handle] = {}
    _state: OperationState
    _is_new = True

    @classmethod
    def _create(cls, handles: Mapping[str, Handle], state: OperationState) -> StackClient:
        """Return an instance whose `__init__` has not been called."""
        client = cls.__new__(cls)
        client._handles, client._state = handles, state  # noqa: SLF001 - its own class
        return client

    def _begin_operation(self) -> None:
        state = self._state
        if self._is_new:  # what has happened so far was done by `__init__`
            state.has_own_library, self._is_new = state.has_given_address, False
        state.may_have_effect = state.has_written = False

    def _had_effect_before(self, error: BaseException) -> bool:
        """A library's error concerns only its own request, but the test's concerns the operation."""
        module = type(error).__module__
        is_stated = type(error) is NotExecuted or module == type(self).__module__
        is_stated |= isinstance(error, NotExecuted) and not module.startswith("gong.")
        return self._state.has_written and not is_stated

    @property
    def served_by(self) -> Node | None:
        """The node that the client called last."""
        return self._state.node

    def __dir__(self) -> list[str]:
        """Add the stand-ins, which are operations too."""
        return [*super().__dir__(), *(n for n, each in self._handles.items() if callable(each))]

    def __getattr__(self, name: str) -> Any:  # noqa: ANN401 - each role has its own methods
        if name in self._handles:
            return self._handles[name]
        raise AttributeError(
            f"{type(self).__name__} has no attribute {name!r}; the roles that have a port are "
            f"{', '.join(self._handles) or 'none'}. To give a role one, pass `port` to its "
            f"gong.Service, or ports={{{name!r}: PORT}} to `from_compose`"
        )


def names_used_by(*users: object) -> set[str]:
    """Return the names of the attributes and globals that some classes and functions mention."""
    members = [each for user in users if isinstance(user, type) for each in _members_of(user)]
    codes = [getattr(each, "__code__", None) for each in (*users, *members)]
    names = set[str]()
    for code in codes:  # the list grows by nested functions
        if isinstance(code, CodeType):
            names.update(code.co_names)
            codes += code.co_consts
    return names


def _members_of(kind: type) -> list[object]:
    return [member for base in kind.__mro__ for member in vars(base).values()]

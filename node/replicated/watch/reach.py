"""Find the variables outside the instance in which a method of a replicated class could leave data.

The search begins at the class, and follows whatever it meets:

    a class      its attributes, its base classes and its metaclass
    a function   what it captures, its default arguments, and the global variables that it names
    a module     those of its variables that some code names
    a value      the classes, functions and modules among its `Contents`

Only the user's own functions lead to global variables. The other variables of a module belong to the
rest of the application, which may change them freely. A library's variables are mostly caches, so they
count only if the user's code names them, or discards the result of a function that does.

Any thread may import a module, and so extend the search. No lock guards it, because that could deadlock
with the lock of an import. The collections only grow, and loops run over copies of them.
"""

# ruff: noqa: ANN401 - any value may be watched

import importlib
import sys
from collections.abc import Callable, Collection, Iterable, Mapping
from contextlib import suppress
from contextvars import ContextVar
from dataclasses import dataclass
from enum import Enum
from functools import partial
from gc import get_referents
from importlib.util import resolve_name
from types import FunctionType, LazyImportType, ModuleType
from typing import Any, Final

from gong.introspection.lazy_imports import loaded
from gong.introspection.ownership import OwnCode, is_users_module, is_users_namespace, package_of
from gong.introspection.parts import DESCRIPTORS
from gong.node.replicated.watch import bookkeeping
from gong.node.replicated.watch.code_names import Import, Names, names_of
from gong.node.replicated.watch.contents import (
    Contents,
    Viewer,
    cells_of,
    is_reserved_by_enum,
    is_special,
    module_of,
)
from gong.node.replicated.watch.imports import ImportObserver
from gong.node.replicated.watch.results import Results

_COMPUTED_NAMES: Final = frozenset({"getattr", "setattr", "vars", "__dict__"})
"""Code that names one of these can reach any variable of a module that it holds."""

_MODULE_FINDERS: Final = (sys.modules, importlib.import_module)
"""Code that names one of these can reach any module."""

_OF_EVERY_CLASS: Final = frozenset(dir(type))


@dataclass(slots=True, eq=False)
class Variable:
    """One place outside the instance."""

    words: str
    """Such as `the class attribute Seats.taken`. The closures of one function have the same."""
    short_name: str
    qualified_name: str
    read: Callable[[], object]
    first: Contents
    is_own: bool = True
    """A library's variable does not compete with the user's for a short name."""
    found_through: Variable | None = None
    """The user's variable that has led to a library's. Declaring that one declares this one too."""
    closed: type | None = None
    """The type of an object in it whose changes cannot be seen."""


@dataclass(slots=True, eq=False)
class _Space:
    """A class, or a module whose names are computed. Any name that it gains is a variable."""

    members: Mapping[str, object]
    known: set[str]
    watch_new: Callable[[str], object]


class Reach:
    """The state outside the instances of a replicated class. Create this before the first call."""

    def __init__(self, kind: type) -> None:
        # An inherited method is as much a method of the object as any other.
        bases = (module_of(base) for base in kind.__mro__)
        self._own = OwnCode([module_of(kind), *(it for it in bases if not _is_known(it))])
        self._package = package_of(module_of(kind)) if is_users_module(module_of(kind)) else None
        self._is_own_module: dict[str, bool] = {}
        self._viewer = Viewer(self._is_own)
        self._results = Results(self._is_own)
        self._variables: dict[object, Variable] = {}
        self._spaces: dict[int, _Space] = {}
        self._searched: dict[int, Any] = {}
        self._left: list[object] = []
        self._found_through: dict[int, Variable | None] = {}
        """The user's variable that has first led to each class or function."""
        self._attributes: set[str] = set()
        """All attributes that the user's code names."""
        self._unnamed: dict[tuple[int, str], type] = {}
        """The special attributes of the user's classes, which count once `_attributes` has them."""
        self._held: dict[ModuleType, frozenset[str]] = {}
        """The modules that code holds as values, with their variables. `_attributes` may mean those."""
        self._imports: dict[tuple[Import, Names], None] = {}
        self._finds_modules = False
        """Whether some code can find any module by its name."""
        self._observer = ImportObserver(self._search)
        self.context_variables: Final[list[ContextVar[Any]]] = []
        self.include([kind])

    def include(self, kinds: Iterable[type]) -> None:
        """Also watch what these classes can reach. Call this before their methods run."""
        self._left += (kind for kind in kinds if id(kind) not in self._searched)
        if self._left:
            self._search()

    def count(self) -> int:
        """Return the number of `variables`, after looking for new ones."""
        for space in list(self._spaces.values()):
            if not space.known.issuperset(space.members):
                for name in [name for name in list(space.members) if name not in space.known]:
                    space.known.add(name)
                    space.watch_new(name)
        return len(self._variables)

    def variables(self) -> list[Variable]:
        """Return everything that is watched."""
        return list(self._variables.values())

    def has_changed(self, variable: Variable) -> bool:
        """Whether a variable differs from what it was at first."""
        value, first = variable.read(), variable.first
        if (now := first.again(value, self._viewer)) is None:
            return not (first.value is None and type(value) is ModuleType)  # it has been imported
        variable.first = now  # it is equal, and its shortcut is up to date
        return bool(now.caches) and self._results.have_changed(now.caches)

    def variable(self, words: str, name: str, read: Callable[[], object]) -> Variable:
        """Return a variable that only the caller watches."""
        first = Contents(read(), self._viewer)
        self._results.watch(first.caches)
        return Variable(words, name, name, read, first, closed=first.closed)

    def _is_known(self, module: str) -> bool:
        return package_of(module) != self._package and _is_known(module)

    def _is_own(self, module: object) -> bool:
        name = str(module)
        if name not in self._is_own_module:
            self._is_own_module[name] = not self._is_known(name) and name in self._own
        return self._is_own_module[name]

    # ── The search ───────────────────────────────────────────────────────────────────────────

    def _search(self) -> None:
        """Go on until neither a new value nor a new name leads any further."""
        while True:
            for statement, names in list(self._imports):
                self._follow_import(statement, names)
            if self._finds_modules:
                for module in list(sys.modules.values()):
                    self._hold(module, ())
            for module, variables in list(self._held.items()):
                self._watch_module(module, variables & self._attributes)
            for (_, name), kind in list(self._unnamed.items()):
                if self._is_named(name):
                    self._watch_attribute(kind, name)
            if "__subclasses__" in self._attributes:
                self._add_subclasses()
            if not self._visit_all():
                return

    def _visit_all(self) -> bool:
        has_found = False
        while (value := self._take()) is not None:
            if id(value) not in self._searched:
                self._searched[id(value)] = value
                has_found = True
                try:
                    self._visit(value)
                except MemoryError:
                    raise
                except Exception:  # a metaclass may hide anything
                    self._note_closed(type(value))
        return has_found

    def _take(self) -> object:
        with suppress(IndexError):
            while (value := self._left.pop()) is None:
                pass
            return value
        return None

    def _note_closed(self, kind: type) -> None:
        variable = self.variable("the program", kind.__name__, lambda: None)
        variable.closed = kind
        self._variables[id(kind), None] = variable

    def _visit(self, value: Any) -> None:
        kind = type(value)
        if issubclass(kind, type):
            self._visit_class(value)
        elif kind is FunctionType:
            self._visit_function(value)
        elif issubclass(kind, ModuleType):
            self._hold(value, ())
        elif kind is ContextVar:
            self.context_variables.append(value)

    def _watch(
        self,
        key: object,
        words: str,
        names: tuple[str, str],
        read: Callable[[], object],
        *,
        library: object = None,
        is_new: bool = False,
    ) -> None:
        """Watch a variable from now on. One that `is_new` did not exist at first.

        `library` is the class, function or namespace that has the variable, unless that is the user's.
        """
        if key in self._variables:
            return
        first = Contents(None if is_new else read(), self._viewer)
        self._results.watch(first.caches)
        through = self._found_through.get(id(library))
        variable = Variable(words, *names, read, first, library is None, through, first.closed)
        self._variables[key] = variable
        self._add(first.code, variable if library is None else through)

    def _add(self, code: Iterable[object], through: Variable | None) -> None:
        for each in code:
            self._found_through.setdefault(id(each), through)
            self._left.append(each)

    def _add_subclasses(self) -> None:
        for kind in list(self._searched.values()):
            if issubclass(type(kind), type) and self._is_own(module_of(kind)):
                self._left += type.__subclasses__(kind)

    def _visit_class(self, kind: type) -> None:
        if self._is_known(module_of(kind)):
            return
        through = None if self._is_own(module_of(kind)) else self._found_through.get(id(kind))
        self._add([*kind.__bases__, type(kind)], through)
        members = vars(kind)
        watch_new = partial(self._watch_attribute, kind, is_new=True)
        space = _Space(members, set(members), watch_new)
        for name in sorted(space.known, key=str):
            if name in bookkeeping.NAMESPACES:
                continue
            if not self._watch_attribute(kind, name):
                self._add(Contents(members.get(name), self._viewer).code, through)
        self._spaces[id(kind)] = space
        # pydantic keeps these functions only in its tables.
        for table in ("__pydantic_fields__", "__private_attributes__"):
            for name, field in dict(members.get(table) or {}).items():
                read = partial(getattr, field, "default_factory", None)
                qualified = f"{kind.__qualname__}.{name}"
                self._watch(id(field), f"the default of {qualified}", (qualified, qualified), read)

    def _watch_attribute(self, kind: type, name: object, *, is_new: bool = False) -> bool:
        """Watch a class attribute, or return False if it belongs to Python or to a library."""
        if type(name) is not str:
            return False
        is_own = self._is_own(module_of(kind))
        value = vars(kind).get(name)
        read: Callable[[], object] = partial(vars(kind).get, name)
        if type(value) is FunctionType and not is_own:
            return False
        if is_special(name) and not (is_own and self._is_named(name)):
            # Libraries keep their caches under such names, and may also replace these methods.
            if is_new or not (callable(value) or issubclass(type(value), DESCRIPTORS)):
                if is_own and not is_new:
                    self._unnamed[id(kind), name] = kind
                return False
            read = lambda: value  # noqa: E731
        elif issubclass(kind, Enum) and is_reserved_by_enum(name):
            return False
        qualified = f"{kind.__qualname__}.{name}"
        words = f"the class attribute {qualified}"
        key, library = (id(kind), name), None if is_own else kind
        self._watch(key, words, (name, qualified), read, library=library, is_new=is_new)
        return True

    def _is_named(self, special: str) -> bool:
        """Whether the user's code uses an attribute such as `__instance__`."""
        return special in self._attributes and special not in _OF_EVERY_CLASS

    def _visit_function(self, function: FunctionType) -> None:
        code, namespace, owner = function.__code__, function.__globals__, function.__qualname__
        if code.co_name == "__annotate__":  # it captures the whole namespace of its class
            return
        module = namespace.get("__name__")  # generated code may have none
        is_own = module is not None and self._is_own(module)
        library = None if is_own else function
        for name, cell in cells_of(function):
            words, names = f"the variable {name} that {owner} captures", (name, f"{owner}.{name}")
            self._watch(id(cell), words, names, partial(_content_of, cell), library=library)
        defaults = function.__defaults__, function.__kwdefaults__
        if any(defaults) and not self._is_known(str(module)):
            words = f"a default argument of {owner}"
            self._watch(id(function), words, (owner, owner), lambda: defaults, library=library)
        if is_own:
            self._follow_names(namespace, names_of(code))

    def _follow_names(self, namespace: dict[str, Any], names: Names) -> None:
        self._attributes |= names.attributes
        for path in names.paths:
            self._follow_path(namespace, path, names)
        if ("globals",) in names.paths:
            self._watch_all_variables(namespace)
        for module, members in names.imports:
            with suppress(ImportError):  # the method will raise the same
                absolute = resolve_name(module, namespace.get("__package__"))
                self._imports[Import(absolute, members), names] = None

    def _follow_path(self, namespace: dict[str, Any], path: tuple[str, ...], names: Names) -> None:
        """Follow a name such as `a.b.c` through the modules that it names."""
        for length, name in enumerate(path, 1):
            is_own = self._is_own(namespace.get("__name__"))
            value = loaded(namespace, name) if is_own else namespace.get(name)
            if name == "__import__" or any(value is finder for finder in _MODULE_FINDERS):
                self._finds_modules = True
                self._own.load()  # each import starts a search from now on
                self._observer.wait_for(None)
                return
            is_module = issubclass(type(value), ModuleType)
            if is_module and length < len(path):
                namespace = _namespace_of(value)
                continue
            if is_module:
                self._hold(value, _wanted_by(names))
            if is_own:
                self._watch_variable(namespace, name)
            elif issubclass(type(value), type):
                self._left.append(value)
            elif path in names.commands or not callable(value):
                self._watch_in_library(namespace, name)
            if type(value) is FunctionType and path in names.commands:
                self._follow_command(value)
            return

    def _follow_command(self, function: FunctionType) -> None:
        """Watch the data of a library's function that is called only for its effect."""
        namespace = function.__globals__
        if not self._is_own(namespace.get("__name__")):
            for name, *_ in names_of(function.__code__).paths:
                if not callable(namespace.get(name)):
                    self._watch_in_library(namespace, name)

    def _watch_in_library(self, namespace: dict[str, Any], name: str) -> None:
        """Watch a library's variable, unless the library has yet to load it."""
        module, kind = str(namespace.get("__name__")), type(namespace.get(name))
        if name not in namespace or issubclass(kind, (ModuleType, LazyImportType)):
            return
        if not self._is_known(module):
            qualified, read = f"{module}.{name}", partial(namespace.get, name)
            key, words = (id(namespace), name), f"the variable {qualified}"
            self._watch(key, words, (name, qualified), read, library=namespace)

    def _follow_import(self, statement: Import, names: Names) -> None:
        """Watch what an import in a function provides, as soon as the module has been imported."""
        name, members = statement
        if self._is_known(name):
            if name in ("sys", "importlib") and name in sys.modules:
                for member in members or names.attributes & {"modules", "import_module"}:
                    self._follow_path(vars(sys.modules[name]), (member,), names)
            return
        parts = name.split(".")
        wanted = [name] if members else [".".join(parts[: n + 1]) for n in range(len(parts))]
        for each in [*wanted, *(f"{name}.{member}" for member in members)]:
            if (module := sys.modules.get(each)) is None:
                self._observer.wait_for(each)
            elif members and each == name:
                for member in members:
                    self._follow_path(_namespace_of(module), (member,), names)
            else:
                self._hold(module, _wanted_by(names))

    def _hold(self, module: Any, wanted: Collection[str] | None) -> None:
        """Watch a module that code has as a value. None stands for all of its variables."""
        namespace = _namespace_of(module)
        if "__name__" not in namespace or not self._is_own(namespace["__name__"]):
            return
        if module not in self._held:
            self._held[module] = frozenset(namespace)
        if wanted is None:
            self._watch_all_variables(namespace)
        else:
            self._watch_module(module, [*wanted, "__getattr__"])

    def _watch_module(self, module: ModuleType, names: Iterable[str]) -> None:
        for name in sorted(names):
            if name == "__getattr__" or not is_special(name):
                self._watch_variable(_namespace_of(module), name)

    def _watch_all_variables(self, namespace: dict[str, Any]) -> None:
        def watch(name: str, *, is_new: bool = True) -> None:
            if not is_special(name):
                self._watch_variable(namespace, name, is_new=is_new)

        if id(namespace) not in self._spaces:
            known = set(namespace)
            for name in sorted(known, key=str):
                watch(name, is_new=False)
            self._spaces[id(namespace)] = _Space(namespace, known, watch)

    def _watch_variable(
        self, namespace: dict[str, Any], name: str, *, is_new: bool = False
    ) -> None:
        """Watch a variable of a module, which need not exist yet."""
        if (key := (id(namespace), name)) in self._variables:
            return
        loaded(namespace, name)
        qualified = f"{namespace.get('__name__')}.{name}"
        read = partial(namespace.get, name)
        self._watch(key, f"the variable {qualified}", (name, qualified), read, is_new=is_new)
        if name not in namespace and "__getattr__" in namespace:
            self._watch_variable(namespace, "__getattr__")


def names_for(variable: Variable, variables: Iterable[Variable]) -> list[str]:
    """Return the names of a variable that no other value has, the shortest first."""
    short, value = variable.short_name, variable.read()
    rivals = (it for it in variables if it.short_name == short and it.is_own)
    namesakes = (it.read() for it in rivals if it.words != variable.words)
    is_ambiguous = any(other is not None and other is not value for other in namesakes)
    names = [variable.qualified_name, variable.words]
    return names if is_ambiguous or not variable.is_own else [short, *names]


def _namespace_of(module: object) -> dict[str, Any]:
    """Return the variables of a module. One that `LazyLoader` has made stays unloaded."""
    if not issubclass(type(module), ModuleType):
        return {}
    namespace: dict[str, Any] = vars(ModuleType)["__dict__"].__get__(module)
    return namespace


def _is_known(module: str) -> bool:
    """Whether a module's classes and variables are left alone. A user's file may be `queue.py`."""
    if bookkeeping.is_known_library(package_of(module)):
        return True
    file = _namespace_of(sys.modules.get(module)).get("__file__")
    return not is_users_namespace({"__name__": module, "__file__": file})


def _wanted_by(names: Names) -> Collection[str] | None:
    """Return the variables that code may create in a module which it holds, or None for any."""
    variables = {path[0] for path in names.paths}
    return None if _COMPUTED_NAMES & (variables | names.attributes) else names.assigned


def _content_of(cell: object) -> object:
    """Return the content of a closure's cell, which may be empty."""
    return next(iter(get_referents(cell)), None)

"""Report a module at the end of its import, before the code that has imported it can change it.

The watch must not perform an import that a method contains. That could fail, hang or end the process,
on a machine where the method is never called.
"""

import sys
from collections.abc import Callable, Sequence
from contextvars import ContextVar
from importlib.machinery import ModuleSpec
from types import ModuleType
from typing import Any, Final


class ImportObserver:
    """A finder for `sys.meta_path`, which leaves all the work to the other finders."""

    def __init__(self, on_imported: Callable[[], None]) -> None:
        self.on_imported: Final = on_imported
        self._awaited: set[str] = set()
        self._awaits_all = False

    def wait_for(self, module: str | None) -> None:
        """Report the import of this module, or with None of every module."""
        if module is None:
            self._awaits_all = True
        else:
            self._awaited.add(module)
        if self not in sys.meta_path:
            sys.meta_path.insert(0, self)

    def find_spec(
        self, name: str, path: Sequence[str] | None, target: ModuleType | None = None
    ) -> ModuleSpec | None:
        """Return what the next finders find, with a loader that reports. A reload has a `target`."""
        if target is not None or not (self._awaits_all or name in self._awaited):
            return None
        for finder in sys.meta_path[sys.meta_path.index(self) + 1 :]:
            find = getattr(finder, "find_spec", None)
            spec: ModuleSpec | None = find and find(name, path, target)
            if spec is None:
                continue
            loader: Any = spec.loader
            if type(loader) is _Loader:  # that of another class's watch
                loader.observers.append(self)
            elif hasattr(loader, "exec_module"):
                spec.loader = _Loader(loader, self)  # type: ignore[assignment]
            return spec
        return None


_due: Final[ContextVar[dict[ImportObserver, None] | None]] = ContextVar("due", default=None)
"""The observers that are told when the outermost import ends. Until then, a module of a cycle is
incomplete.
"""


class _Loader:
    """Stands in for a module's loader, until the module is executed."""

    def __init__(self, loader: Any, observer: ImportObserver) -> None:  # noqa: ANN401 - any loader
        self._loader = loader
        self.observers = [observer]

    def __getattr__(self, name: str) -> object:
        return getattr(self._loader, name)

    def exec_module(self, module: ModuleType) -> None:
        assert module.__spec__ is not None
        module.__spec__.loader = module.__loader__ = self._loader
        due = dict.fromkeys(self.observers)
        if (outer := _due.get()) is not None:
            outer.update(due)
            self._loader.exec_module(module)
            return
        try:
            with _due.set(due):
                self._loader.exec_module(module)
        except BaseException:
            # The import system does that too, but only later. Modules that it has imported stay.
            sys.modules.pop(module.__spec__.name, None)
            raise
        finally:
            for observer in due:
                observer.on_imported()

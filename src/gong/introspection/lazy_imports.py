"""Read the variables of a module that has lazy imports.

Until code first uses such a name, the namespace holds a placeholder. That hides the imported value, and
its replacement looks like a change. After `lazy import a.b`, the namespace of `a` even lacks `b`.
"""

import sys
from contextlib import suppress
from types import LazyImportType
from typing import Any


def loaded(namespace: dict[str, Any], name: str) -> Any:  # noqa: ANN401 - any value
    """Like `namespace.get`, but first perform a lazy import. If that fails, the placeholder stays."""
    with suppress(Exception, SystemExit):  # the code that uses the name will raise the same
        if type(value := namespace.get(name)) is LazyImportType:
            namespace[name] = value.resolve()
        elif name not in namespace and _is_lazy_submodule(namespace, name):
            getattr(sys.modules[namespace["__name__"]], name)
    return namespace.get(name)


def _is_lazy_submodule(namespace: dict[str, Any], name: str) -> bool:
    if "__path__" not in namespace:
        return False
    prefix = f"{namespace['__name__']}.{name}."
    return any(f"{module}.".startswith(prefix) for module in list(sys.lazy_modules))

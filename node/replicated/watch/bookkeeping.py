"""List what the standard library and known libraries change for their own purposes.

The watch follows everything else, so an omission here causes a false alarm, and never a loss.
"""

from typing import Final

PACKAGES: Final = frozenset({
    # Logs, metrics and traces
    "logging", "structlog", "loguru", "prometheus_client", "opentelemetry", "sentry_sdk", "statsd",
    "datadog", "ddtrace",
    # Compiled schemas, templates and functions, and the statistics of retries
    "pydantic_core", "jinja2", "nanobind", "tenacity",
})  # fmt: skip
"""No object of a class from these packages holds data, even if the user has derived a class from it."""

MODULES: Final = frozenset({
    "gong", "typing", "typing_extensions", "annotationlib", "_abc", "_frozen_importlib", "ssl",
    "_frozen_importlib_external", "_json", "_struct", "socket",
})  # fmt: skip
"""The same for these packages, but not for the user's subclasses, such as those of `Generic`."""

TYPES: Final = frozenset({
    "_thread.lock", "_thread.RLock", "threading.Condition", "threading.Thread",
    "threading._MainThread", "_io.FileIO", "_io.BufferedReader", "_io.BufferedWriter",
    "_io.BufferedRandom", "_io.TextIOWrapper", "builtins.code", "builtins.frame",
    "builtins.traceback", "builtins.lazy_import", "builtins.PyCapsule", "builtins.sentinel",
    "builtins.getset_descriptor", "builtins.member_descriptor", "builtins.method_descriptor",
    "builtins.wrapper_descriptor", "builtins.classmethod_descriptor", "collections._tuplegetter",
    "re.Match", "msgspec.json.Encoder", "msgspec.json.Decoder", "msgspec.msgpack.Encoder",
    "msgspec.msgpack.Decoder",
})  # fmt: skip
"""The same for single types. They are named, so that no library has to be imported."""

DECLARING: Final = frozenset(
    {"pydantic", "attr", "attrs", "msgspec", "flask", "cachetools", "networkx"}
)
"""The objects of these packages may hold data, but their classes and functions do not."""

ONLY_ATTRIBUTES: Final = {
    "flask.app.Flask": ("config",),
    "decimal.Context": ("prec", "rounding", "Emin", "Emax", "capitals", "clamp", "traps"),
}
"""Types whose other attributes are bookkeeping."""

NAMES: Final = frozenset({"dispatch_cache", "cache_token", "_clear_cache", "repr_running"})
"""What the standard library's functions capture for `singledispatch` and for a recursive `repr`."""

NAMESPACES: Final = frozenset(
    {"__annotate_func__", "__annotate__", "__pydantic_parent_namespace__"}
)
"""These attributes hold all variables around a definition, only to evaluate its annotations."""


def is_known_library(package: str) -> bool:
    """Whether the classes and functions of a package keep no data."""
    return package in PACKAGES or package in MODULES or package in DECLARING

"""Import a user's own code, and say where in it an exception was raised."""

import sys
from collections.abc import Container
from importlib.util import module_from_spec, spec_from_file_location
from pathlib import Path
from types import ModuleType

lazy from gong.introspection.ownership import is_users_namespace


def module_from_file(path: Path) -> ModuleType:
    """Run a Python file as a module that can import the files next to it. Its exceptions propagate."""
    spec = spec_from_file_location(path.stem, path)
    assert spec is not None
    assert spec.loader is not None
    module = module_from_spec(spec)
    sys.modules.setdefault(path.stem, module)  # dataclasses look for it there
    if (folder := str(path.resolve().parent)) not in sys.path:
        sys.path.append(folder)
    spec.loader.exec_module(module)
    return module


def place_in_user_code(error: BaseException, modules: Container[str] | None = None) -> str | None:
    """Return `FILE, line N` for the last line of the user's code that led to `error`, if there is one.

    `modules` names the user's modules. Without it, the code is that of the first module in the traceback
    that belongs neither to gong nor to the standard library.
    """
    if isinstance(error, SyntaxError) and error.filename and Path(error.filename).is_file():
        return place_at(error.filename, error.lineno or 1)
    place, entry = None, error.__traceback__
    while entry is not None:
        module = str(entry.tb_frame.f_globals.get("__name__"))
        is_file = not entry.tb_frame.f_code.co_filename.startswith("<")
        if modules is None and is_users_namespace(entry.tb_frame.f_globals):
            modules = (module,)
        if modules is not None and module in modules and is_file:
            place = place_at(entry.tb_frame.f_code.co_filename, entry.tb_lineno)
        entry = entry.tb_next
    return place


def place_of_definition(function: object) -> str | None:
    """Return `FILE, line N` for the first line of a function or method, if it is written in Python."""
    code = getattr(function, "__code__", None)
    return None if code is None else place_at(code.co_filename, code.co_firstlineno)


def described(error: BaseException) -> str:
    """Return the type and the message of an exception on one line."""
    message = error.msg if isinstance(error, SyntaxError) else " ".join(str(error).split())
    return f"{type(error).__name__}: {message}" if message else type(error).__name__


def place_at(file: str, line: int) -> str:
    """Return `FILE, line N`, with a relative path if the file is under the working directory."""
    path = Path(file)
    return (
        f"{path.relative_to(Path.cwd()) if path.is_relative_to(Path.cwd()) else path}, line {line}"
    )

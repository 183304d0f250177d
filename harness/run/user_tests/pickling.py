"""Pass a test that has no name to another process."""

import io
import pickle  # noqa: TID251 - it passes objects between a parent and its child, and is never kept
import sys
from pathlib import Path

from gong.checker.support.user_code import module_from_file
from gong.harness.errors import InputError
from gong.harness.run.user_tests.definition import Test


def pickled_test(test: Test) -> bytes:
    """Return a test that has no name in a form that the child can load. Raises InputError."""
    main = getattr(sys.modules["__main__"], "__file__", "")
    try:
        return f"{main}\n".encode() + pickle.dumps(test)
    except (pickle.PicklingError, AttributeError, TypeError) as error:
        raise InputError(
            f"a search or a run in virtual time needs its test in another process, but {error}; "
            "make the test a global variable of a file, or define its classes and functions at "
            "the top of a module"
        ) from error


def unpickled_test(pickled: bytes) -> Test:
    """Load the result of `pickled_test`. The parent's main module is imported under its file's name."""
    main_file, _, data = pickled.partition(b"\n")
    main = Path(main_file.decode())

    class Unpickler(pickle.Unpickler):
        def find_class(self, module_name: str, global_name: str) -> object:
            if module_name == "__main__":
                module_name = main.stem
                if module_name not in sys.modules:
                    module_from_file(main)
            return super().find_class(module_name, global_name)

    test: Test = Unpickler(io.BytesIO(data)).load()
    return test

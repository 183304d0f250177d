"""The exit codes of all commands and workers, and the choice of one for an exception."""

import os
import sys
from collections.abc import Callable
from typing import Final
lazy import traceback

from gong.bugs import PLEASE_REPORT
from gong.command_line import ExitCode as ExitCode
from gong.harness.errors import InputError, WorkLost
from gong.harness.formatting.terminal import echo
lazy from gong.harness.files.full_disk import full_disk_error
lazy from gong.harness.formatting import secret_values

ERROR_PREFIX: Final = "gong: "
"""It tells gong's errors from the other lines on stderr."""


def show_input_error(error: InputError) -> None:
    """Print the error on stderr, followed by any advice that was added as a note."""
    text = "\n\n".join((str(error), *getattr(error, "__notes__", ())))
    echo(f"{ERROR_PREFIX}{_masked(text)}", err=True)


def exit_code_of(work: Callable[[], int]) -> int:
    """Return what `work` returns, or else the code for its exception, which is shown on stderr."""
    try:
        return work()
    except InputError as error:
        show_input_error(error)
        return ExitCode.WRONG_INPUT
    except WorkLost as error:
        echo(f"{ERROR_PREFIX}undecided: {error}", err=True)
        return ExitCode.UNDECIDED
    except BrokenPipeError:
        # The reader of stdout has closed the pipe. Keep the flush at exit from failing too.
        os.dup2(os.open(os.devnull, os.O_WRONLY), sys.stdout.fileno())
        return ExitCode.DEFECT
    except KeyboardInterrupt:
        return ExitCode.UNDECIDED
    except (Exception, BaseExceptionGroup) as error:
        if isinstance(error, BaseExceptionGroup) and error.subgroup(KeyboardInterrupt):
            return ExitCode.UNDECIDED  # Ctrl-C in the middle of a nursery
        return report_crash(error)


def _masked(message: str) -> str:
    secrets = secret_values.Secrets(secret_values.secrets_among(os.environ.items()))
    return secrets.masked_text(message)


def report_crash(error: BaseException) -> ExitCode:
    """Show an unexpected exception on stderr, and return its exit code."""
    if full := full_disk_error(error):
        echo(f"{ERROR_PREFIX}{full}", err=True)
        return ExitCode.WRONG_INPUT
    traceback.print_exception(error)
    echo(f"{ERROR_PREFIX}{PLEASE_REPORT}", err=True)
    return ExitCode.DEFECT

"""The `gong` command line. Each command has its own module, which is imported on demand.

Start with `main`, then read the module named after a command. All commands share these exit codes:
0 valid, 1 not valid, 2 undecided, 254 invalid arguments or input (with one line on stderr), 255 a
bug in gong.
"""

import gc
import importlib
import sys
from functools import partial
from typing import TYPE_CHECKING, Final

import click

from gong.harness.cli.short_help import add_short_help, is_short, short_help
from gong.packages import submodules_of
lazy from gong.checker.support.spelling import suggestion
lazy from gong.harness.cli.guesses import hint_for_command, hint_for_option
lazy from gong.harness.errors import InputError as InputError, as_input_error
lazy from gong.harness.exit_codes import ExitCode as ExitCode, exit_code_of
lazy from gong.harness.formatting.terminal import echo
lazy from gong.native_parts import pending_build
lazy from gong.node.errors import ConfigError
lazy from gong.node.tuning import tune_memory

if not TYPE_CHECKING:
    __getattr__ = submodules_of(__name__)

ARGUMENTS: Final = "gong.arguments"
"""The key in `Context.meta` of the words that follow `gong`."""
_PACKAGES: Final = {
    **dict.fromkeys(("node", "master", "simplesvr"), "gong.node.commands"),
    **dict.fromkeys(("kv", "admin"), "gong.clients.commands"),
    **dict.fromkeys(("bench", "simulate", "mutants"), "gong.harness.store.cli"),
}
"""The package of each command that is not in this one."""

_USUAL: Final = {
    "init": "Write a test for your own key-value server.",
    "run": "Test a cluster under load and faults, and check its history.",
    "search": "Try different faults until a run fails.",
    "replay": "Repeat a stored run, or check a fix of its failure.",
    "shrink": "Replay a failing run with fewer faults, clients and seconds.",
    "check": "Check a recorded history against a model.",
    "stats": "Show latency, rates and recoveries, and compare runs.",
    "report": "Build the HTML report of a run, a history or many runs.",
    "list": "List the built-in systems, workloads, faults or models.",
    "doctor": "Say what this machine can do, and how to enable the rest.",
}
"""The commands that `gong -h` describes. It only names the others."""
_SECTIONS: Final = {
    "Usual commands": _USUAL,
    "More for tests and histories": {
        "suite": "Run a matrix of systems, workloads, faults and seeds.",
        "serve": "Browse runs and suites in a web browser.",
        "judge": "Check a stored run again, perhaps with other limits.",
        "explain": "Find the moment at which the failure of a run became inevitable.",
        "inspect": "Replay a run up to a moment, and show the nodes' files.",
        "maelstrom": "Test a node for one of Maelstrom's workloads.",
        "images": "List or empty the cache of unpacked container images.",
        "verify": "Verify a certificate against its history.",
        "convert": "Convert a history to another format.",
    },
    "gong's own store": {
        "node": "Run a replica in the foreground.",
        "master": "Run the registry of replicas in the foreground.",
        "kv": "Read or write a key in a running cluster.",
        "admin": "Inspect, reconfigure, back up or restore a cluster.",
        "simplesvr": "Run a replicated log with a line protocol in the foreground.",
        "bench": "Measure the throughput and latency of a local cluster.",
        "simulate": "Test a protocol by deterministic simulation.",
        "mutants": "Show which injected bugs the simulator detects.",
    },
}
_COMMANDS: Final = {name: line for each in _SECTIONS.values() for name, line in each.items()}
_PLACES: Final = {
    "list": ("listing", "command"),  # a submodule called `list` would hide the built-in name
    "search": ("short_commands", "search"),
    "replay": ("short_commands", "replay"),
}
"""The module and the variable of each command that is not `command` in the module of its name."""

_IN_HUGE_PAGES: Final = ("node", "simplesvr", "bench")
"""Commands that wake up thousands of times a second.

Huge pages must be requested before their modules are imported.
"""

_FASTER_IF_NATIVE: Final = (
    "bench",
    "check",
    "convert",
    "judge",
    "report",
    "run",
    "search",
    "stats",
    "suite",
)
"""Commands that are much slower without the native parts, except on small inputs."""

_IMPORTED_PERMANENTLY: Final = ("check", "verify", "convert", "search")

_OF_HISTORIES: Final = ("check", "verify", "convert", "stats", "report")
"""Commands that create many objects and hardly any cycles."""

_YOUNG_OBJECTS_MAX: Final = 100_000
"""The collector's threshold for them. The modules that a check imports as it goes have fewer objects."""


def _tune_memory() -> None:
    with as_input_error(ConfigError):
        tune_memory()


class _LazyGroup(click.Group):
    """Imports a command's module only when the command is called, to keep start-up fast."""

    def list_commands(self, ctx: click.Context) -> list[str]:
        return list(_COMMANDS)

    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        if cmd_name not in _COMMANDS:
            return None
        if cmd_name in _IN_HUGE_PAGES:
            _tune_memory()
        package = _PACKAGES.get(cmd_name, __name__)
        place, variable = _PLACES.get(cmd_name, (cmd_name, "command"))
        module = importlib.import_module(f"{package}.{place}")
        command = getattr(module, variable)
        assert isinstance(command, click.Command)
        add_short_help(command)
        return command

    def resolve_command(
        self, ctx: click.Context, args: list[str]
    ) -> tuple[str | None, click.Command | None, list[str]]:
        if args[0] == "help":
            if not args[1:]:
                echo(ctx.get_help())
                ctx.exit()
            args = [*args[1:], "--help"]
        if args[0] not in _COMMANDS and not args[0].startswith("-") and not ctx.resilient_parsing:
            hint = suggestion(args[0], _COMMANDS) or "; `gong -h` lists the commands"
            if known := hint_for_command(args[0]):
                hint = f"; {known}"
            ctx.fail(f"there is no command {args[0]!r}{hint}")
        ctx.meta[ARGUMENTS] = [*args]
        return super().resolve_command(ctx, args)

    def format_commands(self, ctx: click.Context, formatter: click.HelpFormatter) -> None:
        width = max(map(len, _COMMANDS))
        for title, commands in _SECTIONS.items():
            with formatter.section(title):
                if is_short(ctx) and commands is not _USUAL:
                    formatter.write_text(", ".join(commands))
                else:
                    formatter.write_dl([(name.ljust(width), commands[name]) for name in commands])


@click.group(
    cls=_LazyGroup,
    name="gong",
    subcommand_metavar="COMMAND [-h | ARGS...]",
)
@click.version_option(package_name="gong", prog_name="gong")
def group() -> None:
    """A linearizability checker and Jepsen-style test harness."""


@group.result_callback()
@click.pass_context
def _advise_to_compile(ctx: click.Context, code: int | None) -> int | None:
    """This follows the result, so that an error in the input remains the only line."""
    if ctx.invoked_subcommand in _FASTER_IF_NATIVE and (command := pending_build()):
        echo(f"gong is much faster with its native parts; run `{command}` once.", err=True)
    return code


add_short_help(group)


def main(arguments: list[str] | None = None) -> None:
    """Run one command and exit with the `ExitCode` that it returns."""
    if not __debug__:
        echo(
            "gong: cannot run under python -O, which disables the assertions that gong relies on",
            err=True,
        )
        sys.exit(ExitCode.WRONG_INPUT)
    code = exit_code_of(partial(_perform, arguments))
    if arguments is None:
        gc.freeze()  # the interpreter would search all objects for cycles as it exits
    sys.exit(code)


def _import_permanently(command: str) -> None:
    """Hide a command's modules from the collector, whose passes over them take a fifth of a short check."""
    gc.disable()
    try:
        group.get_command(click.Context(group), command)
    finally:
        gc.freeze()
        gc.enable()


def _perform(arguments: list[str] | None) -> int:
    # Without arguments, the process is gong's own.
    command = sys.argv[1] if arguments is None and sys.argv[1:] else ""
    if command in _OF_HISTORIES:
        gc.set_threshold(_YOUNG_OBJECTS_MAX)
    if command in _IMPORTED_PERMANENTLY:
        _import_permanently(command)
    try:
        code: int | None = group.main(arguments, prog_name="gong", standalone_mode=False)
    except click.exceptions.NoArgsIsHelpError as question:
        echo(short_help(question.ctx))
        return ExitCode.VALID
    except click.NoSuchOption as error:
        hint = hint_for_option(error.ctx.command.name if error.ctx else None, error.option_name)
        message = f"there is no option {error.option_name}; {hint}"
        raise InputError(message if hint else error.format_message()) from error
    except click.UsageError as error:
        raise InputError(error.format_message()) from error
    except click.exceptions.Abort:
        return ExitCode.UNDECIDED  # Ctrl-C: there is no verdict
    return ExitCode.VALID if code is None else code

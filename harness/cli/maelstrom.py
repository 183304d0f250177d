"""`gong maelstrom test`: test a node for one of Maelstrom's workloads, with Maelstrom's options."""

import dataclasses
from collections.abc import Callable
from pathlib import Path
from typing import Any, Final

import click
from click.core import ParameterSource

from gong.harness.cli.common_options import list_option, verbose_option
from gong.harness.cli.numbers import NOT_NEGATIVE, SECONDS
from gong.harness.cli.run_options import given_in, keep_option, run_options
from gong.harness.cli.search import is_search, keep_if_asked, perform_search, search_options
from gong.harness.maelstrom.episodes import FAULTS
from gong.harness.maelstrom.protocol.network import LATENCIES
from gong.harness.maelstrom.protocol.settings import NODES_MAX
from gong.harness.maelstrom.protocol.topologies import TOPOLOGIES
from gong.harness.maelstrom.protocol.workloads import WORKLOADS
from gong.harness.planning.options import OPTIONS, flags_of
lazy from gong.harness.cli import ExitCode, InputError
lazy from gong.harness.cli.maelstrom_options import read_settings
lazy from gong.harness.cli.run import announce, perform_and_announce
lazy from gong.harness.faults.plan import Plan
lazy from gong.harness.formatting.terminal import echo
lazy from gong.harness.loading.jobs import as_replay, prepare
lazy from gong.harness.run.launch import FinishedRun
lazy from gong.harness.run.stored.directory import RunDirectory

_OF_A_CHECK = (
    "program",
    "arguments",
    "workload",
    "search",
    "cpu",
    "jobs",
    "scheduler",
    "send",
    "keep_going",
    "record",
)
"""With --replay and --search, the run supplies all other options of Maelstrom."""
_EPILOG = """\b
Example:
  gong maelstrom test -w broadcast --bin ./node.py --node-count 5 --rate 10
"""
_EXIT_STATUS = """\b
Exit status: 0 passed, 1 failed, 2 undecided (for example, the node was written
for another workload), 254 invalid arguments.
"""
_OTHER_COMMANDS: Final = {
    "serve": "gong needs no web server: open runs/latest/report.html in a browser",
    "demo": "gong does not include Maelstrom's demo nodes; pass a node to `gong maelstrom test`",
    "doc": "the workloads are described in docs/databases/maelstrom.md",
    "analyze": "check a stored history again with `gong check runs/latest/history.jsonl`",
}
"""Maelstrom's other commands, each with the advice that replaces it."""
_OF_ANY_RUN: Final = (
    "max_unavailable_s",
    "progress_within_s",
    "known_failure",
    "fail_fast",
    "check_time_limit_s",
    "check_memory_limit_mb",
    "disk_model",
    "out",
    "virtual_time",
    "vary",
)
"""The options of `gong run` that Maelstrom does not have."""
_COUNT: Final = click.IntRange(min=1)


class _Group(click.Group):
    def get_command(self, ctx: click.Context, cmd_name: str) -> click.Command | None:
        if cmd_name in _OTHER_COMMANDS:
            raise InputError(f"maelstrom {cmd_name} is not supported: {_OTHER_COMMANDS[cmd_name]}")
        return super().get_command(ctx, cmd_name)


@click.group("maelstrom", cls=_Group, epilog=_EPILOG)
def command() -> None:
    """Test a node for one of Maelstrom's workloads, such as a solution to Gossip Glomers."""


def _option[Function: Callable[..., Any]](
    *names: str,
    **more: Any,  # noqa: ANN401 - click's
) -> Callable[[Function], Function]:
    """Declare an option whose help shows its default, if it has one."""
    return click.option(*names, **{"show_default": "default" in more, **more})


@command.command("test", epilog=_EPILOG + _EXIT_STATUS)
@_option(
    "-w",
    "--workload",
    type=click.Choice([*WORKLOADS]),
    metavar="NAME",
    default="lin-kv",
    help=f"The workload: {', '.join(WORKLOADS)}.",
)
@_option("--bin", "program", required=True, metavar="FILE", help="The program of a node.")
@_option(
    "--node-count",
    type=click.IntRange(1, NODES_MAX),
    help="The number of nodes, which are then called n0, n1 and so on. Overrides --nodes.",
)
@list_option("--nodes", metavar="A,B,…", help="The names of the nodes.  [default: n1,n2,n3,n4,n5]")
@_option("-n", "--node", multiple=True, metavar="NAME", help="The name of one more node.")
@_option(
    "--nodes-file",
    type=click.Path(exists=True, dir_okay=False, path_type=Path),
    help="A file with the name of one node on each line.",
)
@_option(
    "--concurrency",
    default="1n",
    metavar="COUNT",
    help="The number of clients. A final n multiplies it by the number of nodes.",
)
@_option("--rate", type=NOT_NEGATIVE, default=5, help="The number of requests per second.")
@_option(
    "--time-limit",
    "time_limit_s",
    type=SECONDS,
    default=60,
    metavar="S",
    help="The duration of the workload in seconds, counted from the first successful response.",
)
@_option(
    "--latency",
    "latency_ms",
    type=NOT_NEGATIVE,
    default=0,
    metavar="MS",
    help="The mean latency of the messages that do not involve a client, in milliseconds.",
)
@_option(
    "--latency-dist",
    "latency_distribution",
    type=click.Choice([*LATENCIES]),
    default="constant",
    help="The distribution of the latency.",
)
@list_option(
    *flags_of("faults"),
    "nemesis",
    metavar="A,B,…",
    help=f"The faults to inject, in rotation: {', '.join(FAULTS)}. `all` and `swarm` choose "
    "among those that a correct Maelstrom node must survive. FAULT@EVENT waits for an event. "
    "The other faults of `gong run` may be named too.  [default: none]",
)
@_option(
    *flags_of("fault_interval_s"),
    "nemesis_interval_s",
    type=SECONDS,
    default=10,
    metavar="S",
    help="The mean length of a fault and of the pause after it, in seconds.",
)
@_option(
    "--availability",
    metavar="SHARE",
    help="The share of operations that must succeed: a number from 0 to 1, or total.",
)
@_option(
    "--topology",
    type=click.Choice([*TOPOLOGIES]),
    default="grid",
    help="The neighbours that broadcast suggests to each node.",
)
@list_option(
    "--consistency-models",
    metavar="A,B,…",
    help="The isolation levels that transactions must satisfy.  [default: strict-serializable]",
)
@_option("--key-count", type=_COUNT, default=10, help="The number of keys in use at one time.")
@_option(
    "--max-txn-length", type=_COUNT, default=4, help="The maximum number of steps in a transaction."
)
@_option(
    "--max-writes-per-key",
    type=_COUNT,
    default=16,
    help="The number of writes after which a new key replaces a key.",
)
@_option(
    "--recovery-time",
    "recovery_s",
    type=NOT_NEGATIVE,
    default=10,
    metavar="S",
    help="The pause before the final reads, in seconds. Maelstrom always waits for 10.",
)
@_option(
    "--test-count",
    type=_COUNT,
    default=1,
    help="The number of times to run the test. The first run that does not pass is the last.",
)
@_option("--log-stderr", is_flag=True, help="Show the standard error of the nodes.")
@_option("--log-net-send", is_flag=True, help="Show each message when it is sent.")
@_option("--log-net-recv", is_flag=True, help="Show each message when it is received.")
@_option(
    "--seed",
    type=click.IntRange(min=0),
    help="The seed for the random choices of the first run.  [default: random]",
)
@_option(
    "--replay",
    type=click.Path(exists=True, file_okay=False, path_type=Path),
    metavar="RUN",
    help="Inject the faults of this run directory again, at the same events.",
)
@run_options(*_OF_ANY_RUN)
@search_options
@keep_option
@verbose_option
@_option("--json", "as_json", is_flag=True, help="Print the last result as one JSON object.")
@_option("--username", hidden=True)
@_option("--password", hidden=True)
@_option("--ssh-private-key", hidden=True)
@_option("--strict-host-key-checking", is_flag=True, hidden=True)
@_option("--no-ssh", is_flag=True, hidden=True)
@_option("--logging-json", is_flag=True, hidden=True)
@_option("--leave-db-running", is_flag=True, hidden=True)
@click.argument("arguments", nargs=-1)
def test(
    *,
    test_count: int,
    seed: int | None,
    replay: Path | None,
    keep: bool,
    as_json: bool,
    **options: Any,  # noqa: ANN401
) -> ExitCode:
    """Run a workload against several processes of one program, and check the history.

    The options are Maelstrom's. ARGUMENTS are passed to the program. The history, the verdict, the
    logs, a report and a message diagram are saved in a run directory; `runs/latest` links to the
    newest one.
    """
    context = click.get_current_context()
    if (searches := is_search(context)) and options.get("vary") is None:
        options["vary"] = True
    given = {
        parameter.name: next((each for each in parameter.opts if each[1] == "-"), parameter.opts[0])
        for parameter in context.command.params
        if parameter.name in options
        and context.get_parameter_source(parameter.name) is not ParameterSource.DEFAULT
    }
    chosen, notes = read_settings(options, given)
    for note in notes:
        echo(f"note: {note}", err=True)
    plan = None if replay is None else _stored_plan(replay)
    keep_if_asked(context, replay)
    shared = {name: value for name, value in given_in(context).items() if name in _OF_ANY_RUN}
    if searches and replay is not None:
        ignored = [flag for name, flag in given.items() if name not in {*_OF_ANY_RUN, *_OF_A_CHECK}]
        program = _program_to_check(replay, chosen, ignored)
        return perform_search(context, {**shared, **program, "seed": seed}, replay)
    if searches:
        return perform_search(context, {**chosen, **shared, "seed": seed})
    if replay is not None and not (replay / "run.json").exists():
        replay = None  # there is only a plan, and no run to compare with
    if replay is not None and (stored := RunDirectory(replay).read_options()).virtual_time:
        shared["virtual_time"], seed = True, stored.seed if seed is None else seed
    first = OPTIONS["seed"].default() if seed is None else seed
    is_logging = any(options[name] for name in ("log_stderr", "log_net_send", "log_net_recv"))
    for number in range(test_count):
        requested = {**chosen, **shared, "seed": first + number}
        run = prepare(requested, plan=plan)
        if replay is not None:
            run = as_replay(run, replay, requested)
        skipped = {
            k: why.replace("--nodes", "--node-count") for k, why in run.faults_skipped.items()
        }

        def show(finished: FinishedRun, is_last: bool = number == test_count - 1) -> None:
            if is_last or finished.code is not ExitCode.VALID or not as_json:
                announce(finished, as_json=as_json)

        run = dataclasses.replace(run, faults_skipped=skipped)
        code = perform_and_announce(
            run, keep=keep, announce=show, shows_progress=not is_logging
        ).code
        if code is not ExitCode.VALID:
            return code
    return ExitCode.VALID


def _program_to_check(run: Path, chosen: dict[str, Any], ignored: list[str]) -> dict[str, Any]:
    """Return the option that names the program, unless the run has the same. Raises InputError."""
    stored = RunDirectory(run).read_options()
    if chosen["workload"] != stored.workload:
        raise InputError(f"--replay: {run} has another workload; pass -w {stored.workload}")
    if ignored:
        echo(f"note: the runs keep the stored values of {', '.join(ignored)}", err=True)
    return {} if chosen["system"] == stored.system else {"system": chosen["system"]}


def _stored_plan(run: Path) -> Plan:
    if (plan := RunDirectory(run).read_plan()) is None:
        raise InputError(f"--replay: {run} has no plan.json; expected a run directory")
    return tuple(fault.fixed() for fault in plan)

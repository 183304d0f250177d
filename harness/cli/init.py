"""`gong init`: write a test for the user's own server, from a command, a write and a read."""

import os
import re
import shlex
import textwrap
from collections.abc import Sequence
from functools import partial
from pathlib import Path
from tempfile import gettempdir
from typing import Any, Final

import click
lazy import trio

from gong.harness.cli.numbers import SECONDS
from gong.harness.first_test.requests import CLIENTS, Requests
lazy from gong.harness.adapters.accounts import Account
lazy from gong.harness.cli import ExitCode, InputError
lazy from gong.harness.cluster.interface import System
lazy from gong.harness.concurrency.interrupts import until_signal
lazy from gong.harness.errors import NeverHealthy, StartError, as_input_error
lazy from gong.harness.first_test.command import Command
lazy from gong.harness.first_test.lessons import Lessons
lazy from gong.harness.first_test.probe import Exchange, TrialFailed
lazy from gong.harness.first_test.source import complete_test, skeleton
lazy from gong.harness.first_test.trial import Trial
lazy from gong.harness.formatting.plurals import count_of
lazy from gong.harness.formatting.terminal import echo
lazy from gong.node.runtime.nursery import bare_errors

_EPILOG: Final = """\b
Example:
  gong init raft_test.py --put 'PUT /kv/{key} {value}' --get 'GET /kv/{key}' \\
    --command './server --id {id} --listen {address} --peers {others}'

\b
Placeholders of the command, --file, --join, --setup and --leader-…:
  {id} {id-1} {name}           1, 2, 3 or 0, 1, 2 or n1, n2, n3
  {address} {host} {port}      where the node must listen for clients
  {address.raft} {port.raft}   a further port, with any name
  {data}                       the node's directory, in which it runs
  {all} {others}               the addresses of the nodes, with commas
  {all:{id}={address.raft}|;}  a list with another item and separator
  {others:--peer {address}| }  several arguments
  {bootstrap:--bootstrap}      only at the first start of the first node
  {join:--join {address}}      only at that of the others; it names the first

\b
Placeholders of the requests (with --api command, also those above):
  {key} {value} {old}          strings of letters and digits
  {key.int} {value.int} …      the same, for a server that takes only integers
  {nonce}                      a new integer each time, also in a header

Exit status: 0 the file was written, 2 the cluster did not start or serve, 254 invalid arguments.
"""
_WIDTH: Final = 79
_SHOWN_MAX: Final = 300
_OF_ROOT: Final = re.compile(r"(?<![\w/.=-])(root|super-?user)(?![\w/=-])", re.IGNORECASE)
"""Matches the name of that user, but not a part of a path or of an option."""
_LOG_ROLES: Final = (
    "If a node can say which node leads, pass --leader-request. If it logs and flushes a line when "
    "it wins, pass --leader. You can also edit `leads`."
)
_LATE_LEADER: Final = (
    "The test finds a new leader by a request, and so only after its first commit. A search "
    f"therefore cannot aim a fault at the end of an election. {_LOG_ROLES}"
)
_NO_LEADER: Final = (
    "The replies do not show which node leads, so a search cannot aim faults at the leader or at "
    f"elections. {_LOG_ROLES}"
)


@click.command("init", epilog=_EPILOG)
@click.argument("file", metavar="FILE.py", type=click.Path(path_type=Path))
@click.option(
    "--command", "template", required=True, metavar="TEMPLATE", help="How to start one node."
)
@click.option("--put", metavar="REQUEST", help="A write, with {key} and {value}.")
@click.option("--get", metavar="REQUEST", help="A read, with {key}.")
@click.option("--delete", metavar="REQUEST", help="A delete, with {key}.")
@click.option("--cas", metavar="REQUEST", help="A compare-and-set, with {key}, {old} and {value}.")
@click.option(
    "--written",
    metavar="REGEX",
    help="Matches the whole of each reply that acknowledges a write, if gong cannot tell.",
)
@click.option(
    "--api",
    type=click.Choice(list(CLIENTS)),
    default="http",
    show_default=True,
    help="The protocol. An HTTP request is METHOD PATH [BODY]. With `command`, each request runs "
    "a program.",
)
@click.option(
    "--header", "headers", multiple=True, metavar="'NAME: VALUE'", help="A further HTTP header."
)
@click.option(
    "--file",
    "files",
    multiple=True,
    metavar="NAME=TEMPLATE",
    help="Write this text into each node's directory.",
)
@click.option("--join", metavar="REQUEST", help="The request to n1 that adds each other node.")
@click.option(
    "--setup",
    multiple=True,
    metavar="REQUEST",
    help="A request that n1 gets once, after the joins, for example to create a table.",
)
@click.option("--leader-request", metavar="REQUEST", help="Asks a node which node leads.")
@click.option(
    "--leader-path",
    metavar="PATH[=VALUE]",
    help="The place in that JSON reply at which the leader has its name, its address, true or "
    "VALUE.",
)
@click.option(
    "--leader",
    metavar="REGEX",
    help='Matches the roles that a node logs. It leads if the last match contains "leader". With '
    "--leader-request, it matches the leader's reply instead.",
)
@click.option("--user", metavar="NAME", help="Run the servers as this user if gong runs as root.")
@click.option(
    "--start-timeout",
    "timeout_s",
    type=SECONDS,
    metavar="SECONDS",
    help="How long a node may take to start, and the cluster to form, if 30 s are too short.",
)
@click.option(
    "--nodes",
    type=click.IntRange(1, 15),
    default=3,
    show_default=True,
    metavar="N",
    help="The number of nodes.",
)
def command(
    *,
    file: Path,
    template: str,
    put: str | None,
    get: str | None,
    api: str,
    headers: Sequence[str],
    files: Sequence[str],
    leader: str | None,
    nodes: int,
    user: str | None,
    timeout_s: float | None,
    **others: Any,  # noqa: ANN401 - the further requests
) -> ExitCode:
    """Write a test for your own key-value server.

    gong starts the cluster, writes and reads a few keys, and writes a test whose client accepts only
    the replies that it saw. Without --put and --get, it writes a skeleton for any other client.
    """
    _require_new(file)
    start = Command(template, files, user=user, timeout_s=timeout_s)
    _require_pattern("--leader", leader)
    _require_pattern("--written", others["written"])
    arguments = shlex.join([str(file), *_place_for_runs(user)])
    if put is None and get is None:
        if name := next((name for name, given in others.items() if given), None):
            flag = f"--{name.replace('_', '-')}"
            raise InputError(
                f"{flag} needs --put and --get; in a skeleton, write the method yourself"
            )
        _write(file, skeleton(start, nodes, leader))
        echo(f"Wrote {file}. Fill in its Client, and then check it:")
        echo(f"  gong run {arguments} --conformance")
        return ExitCode.VALID
    if put is None or get is None:
        raise InputError("pass both --put and --get, or neither for a skeleton")
    requests = Requests.parse(
        api, put=put, get=get, headers=headers, leader_pattern=leader, **others
    )
    echo(f"Starting {count_of(nodes, 'node')}, and writing a few keys …", err=True)
    adapter, in_log = _adapter(file, start, nodes), None if requests.leader else leader
    trial = Trial(adapter, requests, leader=in_log, directory=file.absolute().parent)
    try:
        lessons = trio.run(_learn, trial)
    except (StartError, TrialFailed) as error:
        advice = _advice(error, start)
        echo(f"{error}\n\n{advice}Wrote no file. `gong init --help` lists the placeholders.")
        return ExitCode.UNDECIDED
    _write(file, complete_test(start, nodes, requests, lessons))
    knows_leader = bool(requests.leader or lessons.leader or lessons.roles)
    if nodes > 1 and not knows_leader:
        lessons.notes.append(_LATE_LEADER if lessons.leader_serves else _NO_LEADER)
    for note in lessons.notes:
        echo(textwrap.fill(note, _WIDTH, break_on_hyphens=False) + "\n")
    has_leader = nodes > 1 and (knows_leader or lessons.leader_serves)
    echo(f"Wrote {file}. Read it, and then try:")
    if has_leader:
        echo(f"  gong run {arguments} --faults kill-leader")
    echo(f"  gong run {arguments} --faults all")  # most stale reads need more than a kill
    echo(f"  gong search {arguments}")
    return ExitCode.VALID


def _place_for_runs(user: str | None) -> list[str]:
    """Return the option that keeps the runs within the reach of the servers' user, if they need one."""
    if user is None:
        return []
    account, temporary = Account(user), Path(gettempdir())
    with as_input_error(StartError, where="--user"):
        if closed := account.first_closed(temporary):
            raise InputError(f"--user: {user} cannot enter {closed}; set TMPDIR to another place")
        return ["--out", "/var/tmp/runs"] if account.first_closed(Path.cwd()) else []  # noqa: S108


def _advice(error: Exception, start: Command) -> str:
    if isinstance(error, NeverHealthy):
        return "If the server only needs longer, pass --start-timeout.\n"
    is_root = start.user is None and os.geteuid() == 0
    if is_root and isinstance(error, StartError) and _OF_ROOT.search(str(error)):
        return "The log mentions root. If the server refuses that user, pass --user nobody.\n"
    return ""


def _require_pattern(flag: str, pattern: str | None) -> None:
    try:
        re.compile(pattern or "")
    except re.error as error:
        raise InputError(f"{flag}: expected a regular expression: {error}") from error


def _require_new(file: Path) -> None:
    if os.path.lexists(file):
        raise InputError(f"{file} already exists; remove it, or choose another name")
    if file.suffix != ".py":
        raise InputError(f"{file}: the name of a test must end with .py")
    if not os.access(file.parent, os.W_OK):
        raise InputError(f"{file.parent} is not a directory in which gong can write")


def _write(file: Path, source: str) -> None:
    try:
        with file.open("x", encoding="utf-8") as opened:
            opened.write(source)
    except OSError as error:
        raise InputError(f"{file}: {error.strerror}") from error


def _adapter(file: Path, start: Command, nodes: int) -> System:
    """Return the adapter as the file will have it, so that the trial tries the same command."""
    names: dict[str, Any] = {"__name__": "first_test"}
    exec(compile(skeleton(start, nodes), file.absolute(), "exec"), names)  # noqa: S102 - gong's own
    adapter: System = names["Cluster"]()
    return adapter


async def _learn(trial: Trial) -> Lessons:
    with bare_errors():
        async with until_signal():
            try:
                return await trial.learn(partial(echo, err=True))
            finally:
                if trial.shown:
                    echo("".join(map(_describe, trial.shown)))
    raise KeyboardInterrupt


def _describe(exchange: Exchange) -> str:
    result = exchange.error or exchange.reply or "(an empty reply)"
    if exchange.served_by.name != exchange.node.name:
        result = f"(redirected to {exchange.served_by.name}) {result}"
    request = exchange.request.replace("\n", r"\n")
    result = " ".join(result.split())[:_SHOWN_MAX]
    line = f"  {exchange.node.name}  {request}"
    gap = "  " if len(f"{line}  → {result}") <= _WIDTH else "\n      "
    return f"{line}{gap}→ {result}\n"

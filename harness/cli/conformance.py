"""`gong run --conformance`: test an adapter, and explain how to fix each problem found."""

import shutil
import textwrap
from collections.abc import Mapping, Sequence
from dataclasses import asdict
from pathlib import Path
from random import SystemRandom
from tempfile import mkdtemp
from typing import Any, Final

import click
import msgspec
from click.core import ParameterSource
lazy import trio

lazy from gong.harness.adapters.catalogue import MAELSTROM_TEST
lazy from gong.harness.cli import ExitCode, InputError
lazy from gong.harness.cluster.interface import System
lazy from gong.harness.cluster.network.opening import Kind
lazy from gong.harness.concurrency.interrupts import until_signal
lazy from gong.harness.conformance.rules import NO_NODES, Finding, examine
lazy from gong.harness.formatting.terminal import echo
lazy from gong.harness.loading.jobs import prepare
lazy from gong.harness.planning.options import OPTIONS
lazy from gong.harness.run.factories.adapter import Adapted
lazy from gong.node.runtime.nursery import bare_errors

_OF_SYSTEM: Final = ("test", "system", "nodes", "network")
_TAKEN: Final = {*_OF_SYSTEM, "file", "conformance", "out", "as_json"}
_WIDTH: Final = 100


def check_conformance(
    context: click.Context, options: Mapping[str, Any], *, as_json: bool
) -> ExitCode:
    """Examine the adapter of a test file or of `--system`, and print what was found."""
    given = {
        name
        for name in context.params
        if context.get_parameter_source(name) is not ParameterSource.DEFAULT
    }
    for parameter in context.command.params:
        if parameter.name in given - _TAKEN:
            raise InputError(f"{parameter.opts[0]} cannot be combined with --conformance")
    chosen: dict[str, Any] = {name: options[name] for name in _OF_SYSTEM if name in given}
    if "file" in given:
        chosen["test"] = context.params["file"]
    run = prepare({**chosen, "faults": ()})
    network = options["network"] or run.test.options.get("network")
    nodes = options["nodes"] or run.test.options.get("nodes")
    prepared = run.system
    if not isinstance(prepared, Adapted) or run.options.system.startswith(MAELSTROM_TEST + ":"):
        raise InputError("--conformance: name the adapter with --system, or pass a test file")
    if prepared.needs_sandbox:
        raise InputError("--conformance cannot start containers; try the system with a short run")
    out: Path = options["out"] or OPTIONS["out"].default
    try:
        out.mkdir(parents=True, exist_ok=True)
        directory = Path(mkdtemp(prefix="conformance-", dir=out))
        directory.chmod(0o755)  # some servers refuse to run as root and switch to another user
    except OSError as error:
        raise InputError(f"--out: {error.filename}: {error.strerror}") from error
    conforms = True
    try:
        findings = trio.run(_examine, prepared.adapter, directory, nodes, network)
        conforms = all(finding.result != "wrong" for finding in findings)
    finally:
        if conforms:  # or interrupted
            shutil.rmtree(directory)
    if as_json:
        found = [asdict(finding) for finding in findings]
        kept = None if conforms else str(directory)
        result = {"system": run.options.system, "conforms": conforms, "kept": kept, "rules": found}
        echo(msgspec.json.encode(result))
    else:
        echo(_text(findings))
        if not conforms:
            echo(f"\nThe logs of its nodes are in {directory / 'logs'}.")
    return ExitCode.VALID if conforms else ExitCode.NOT_VALID


async def _examine(
    system: System, directory: Path, nodes: int | None, network: Kind | None
) -> Sequence[Finding]:
    """Examine the adapter. After a signal to stop, undo the faults and raise KeyboardInterrupt."""
    with bare_errors():
        async with until_signal():
            return await examine(
                system, directory=directory, nodes=nodes, network=network, random=SystemRandom()
            )
    raise KeyboardInterrupt


def _text(findings: Sequence[Finding]) -> str:
    lines = []
    for finding in findings:
        if finding.says == NO_NODES:
            continue
        result = finding.result.upper() if finding.result == "wrong" else finding.result
        lines.append(f"{result:<10} {finding.rule}")
        if finding.says is not None:
            indent = " " * 13
            for line in finding.says.splitlines():
                lines += textwrap.wrap(
                    line, _WIDTH, initial_indent=indent, subsequent_indent=indent
                )
    if left := sum(finding.says == NO_NODES for finding in findings):
        lines.append(f"{'not tried':<10} {left} other rules: {NO_NODES}")
    return "\n".join(lines)

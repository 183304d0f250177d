"""`gong bench`: measure the throughput, latency and resource use of a local cluster."""

import tempfile
from pathlib import Path
from typing import Final

import click
import msgspec
import trio

from gong.clients.ordered import WINDOW_MAX
from gong.harness.cli import ExitCode, InputError
from gong.harness.cli.common_options import OneSpelling, file_option, single_option
from gong.harness.cli.numbers import SECONDS
from gong.harness.cli.protocols import ProtocolName
from gong.harness.errors import StartError, as_input_error
from gong.harness.store.bench.delays import DelaysError, read_delays
from gong.harness.store.bench.meter import MEMORY_FILESYSTEMS, filesystem
from gong.harness.store.bench.runner import BenchError, BenchOptions, BenchResult, measure
from gong.harness.store.certificates import why_not
from gong.harness.store.layout import check_layout
from gong.node.protocols import find_protocol
from gong.node.runtime.descriptors import raise_limit

_EPILOG = """\b
Example:
  gong bench --clients 50 --time-limit 10
\b
Exit status: 0 success, 1 the cluster did not serve requests, 254 invalid
arguments.
"""

_DEFAULT_DIRECTORIES: Final = (Path("runs"), Path("/var/tmp"))  # noqa: S108 - see _directory


@click.command("bench", epilog=_EPILOG)
@single_option(
    "--protocol",
    type=ProtocolName(),
    default=("multipaxos",),
    show_default=True,
    help="The consensus protocol. With mdl, each client session spans all shards.",
)
@click.option(
    "replicas",
    "--nodes",
    "--replicas",
    cls=OneSpelling,
    type=click.IntRange(1, 15),
    default=3,
    show_default=True,
    help="The number of replicas per shard. Server process n runs the nth replica of every shard.",
)
@click.option(
    "--shards",
    type=click.IntRange(1, 20),
    default=1,
    show_default=True,
    help="The number of replica groups among which the keys are divided. Their leaders are spread "
    "over the server processes.",
)
@click.option(
    "--coordination",
    type=click.Choice(["fast", "durable"]),
    help="Whether shards wait for each other's logs (durable) or not (fast). Only for mdl.  "
    "[default: fast]",
)
@click.option(
    "--clients",
    type=click.IntRange(1, 10_000),
    default=50,
    show_default=True,
    help="The number of client connections. Each runs a closed loop.",
)
@click.option(
    "--value-bytes",
    type=click.IntRange(0, 1_000_000),
    default=100,
    show_default=True,
    help="The size of each value, in bytes.",
)
@click.option(
    "--put-fraction",
    type=click.FloatRange(0, 1),
    default=1.0,
    show_default=True,
    help="The share of operations that are puts. The rest are gets.",
)
@click.option(
    "--conflict-fraction",
    type=click.FloatRange(0, 1),
    default=0.0,
    show_default=True,
    help="The share of operations that target a single key used by all clients.",
)
@click.option(
    "--zipf",
    type=click.FloatRange(0, 10),
    default=0.0,
    show_default=True,
    metavar="S",
    help="Choose keys by Zipf's law: the nth key is used 1/n^S times as often as the first.",
)
@click.option(
    "--in-flight",
    type=click.IntRange(1, 1024),
    default=1,
    show_default=True,
    help="The number of requests in flight on each connection.",
)
@click.option(
    "--fan-out",
    type=click.IntRange(1, 1000),
    default=1,
    show_default=True,
    help="The number of operations in one application request. They are sent one at a time with "
    "multipaxos, and all at once with mdl. Throughput and latency are reported for "
    "application requests.",
)
@click.option(
    "--delay",
    "delay_ms",
    type=click.FloatRange(0, 10_000),
    default=0.0,
    show_default=True,
    metavar="MS",
    help="Add this one-way delay to every message between two replicas, or between a client and a "
    "replica.",
)
@file_option(
    "--delays",
    "delays_file",
    help="Read a separate delay for each link from FILE. See docs/measurements.md.",
)
@click.option("--tls", is_flag=True, help="Use TLS 1.3 for the replicas and the clients.")
@click.option(
    "--time-limit",
    "time_limit_s",
    type=SECONDS,
    default=5.0,
    show_default=True,
    metavar="S",
    help="The number of seconds to measure, after a warm-up of one second.",
)
@click.option(
    "--data-dir",
    type=click.Path(file_okay=False, path_type=Path),
    help="The directory for the replicas' temporary journals.  [default: runs, or /var/tmp if "
    "runs is on an in-memory file system]",
)
@click.option("--json", "as_json", is_flag=True, help="Print the result as one JSON object.")
def command(
    *, data_dir: Path | None, delays_file: Path | None, as_json: bool, **options: object
) -> ExitCode:
    """Measure a local cluster of real processes under closed-loop load.

    A put is acknowledged only after a majority has persisted it with fsync. The clients share the
    machine with the replicas, and the CPU time of both is reported.
    """
    bench = msgspec.convert(options, BenchOptions)
    check_layout(bench.protocol, bench.replicas, bench.shards, bench.coordination)
    if (
        find_protocol(bench.protocol).orders_sessions
        and bench.in_flight * bench.fan_out > WINDOW_MAX
    ):
        raise InputError(
            f"--in-flight, --fan-out: {bench.in_flight} requests of {bench.fan_out} operations "
            f"exceed the limit; a session has at most {WINDOW_MAX} operations in flight"
        )
    if bench.tls and (problem := why_not()):
        raise InputError(f"--tls: {problem}")
    if delays_file is not None:
        bench = _with_delays(bench, delays_file)
    raise_limit()
    try:
        with tempfile.TemporaryDirectory(
            prefix="gong-bench-", dir=_directory(data_dir), ignore_cleanup_errors=True
        ) as directory:
            result = trio.run(measure, bench, Path(directory))
    except (BenchError, StartError) as error:
        click.echo(f"gong: {error}", err=True)
        return ExitCode.NOT_VALID
    click.echo(msgspec.json.encode(result) if as_json else _text(result))
    return ExitCode.VALID


def _with_delays(bench: BenchOptions, path: Path) -> BenchOptions:
    with as_input_error(DelaysError, where="--delays"):
        delays = read_delays(path, replicas=bench.replicas, shards=bench.shards)
    return msgspec.structs.replace(bench, delays=delays)


def _directory(wanted: Path | None) -> Path:
    """Return the directory for journals, which is on a real disk unless `--data-dir` is given."""
    if wanted is not None:
        return _made(wanted)
    for directory in _DEFAULT_DIRECTORIES:
        if filesystem(_made(directory)) not in MEMORY_FILESYSTEMS:
            return directory
    places = " and ".join(str(directory) for directory in _DEFAULT_DIRECTORIES)
    raise InputError(
        f"{places} are in memory, where fsync costs nothing; pass --data-dir with a directory on "
        "a disk"
    )


def _made(directory: Path) -> Path:
    try:
        directory.mkdir(parents=True, exist_ok=True)
    except OSError as error:
        raise InputError(f"--data-dir: {error.filename}: {error.strerror}") from error
    return directory


def _text(result: BenchResult) -> str:
    latency, cpu = result.latency_ms, result.cpu_us_per_op
    requests = "requests" if result.fan_out == 1 else f"requests of {result.fan_out} operations"
    return "\n".join(
        [
            (
                f"{result.ops_per_s:,.{0 if result.ops_per_s >= 100 else 1}f} {requests} a second: "
                f"{result.clients} connections with {result.in_flight} in flight, "
                f"{result.replicas} replicas, {result.value_bytes}-byte values"
            ),
            f"latency: p50 {latency.p50} ms, p99 {latency.p99} ms, longest {latency.max} ms",
            *_sharding(result),
            *_delays(result),
            *_keys(result),
            f"errors: {result.errors}",
            (
                f"CPU time per request: {cpu.replicas} µs in the replicas ({cpu.leader} µs in the "
                f"leader), {cpu.client} µs in the clients"
            ),
            f"memory: at most {result.peak_rss_mb} MB resident in a replica",
            (
                f"disk: {result.filesystem}, fsync {result.fsync_ms} ms; load average before the "
                f"run: {result.load_average}"
            ),
        ]
    )


def _keys(result: BenchResult) -> list[str]:
    """Describe the key distribution, unless it is uniform."""
    parts = []
    if result.conflict_fraction:
        parts.append(f"{result.conflict_fraction:.0%} of the operations on one key")
    if result.zipf:
        parts.append(
            f"{'the others' if parts else 'keys'} by Zipf's law with exponent {result.zipf:g}"
        )
    return [", ".join(parts)] if parts else []


def _delays(result: BenchResult) -> list[str]:
    """Describe the added network delays, if there are any."""
    if not (result.delay_ms or result.delays):
        return []
    some = [f"{delay.ms:g}" for delay in result.delays]
    own = (
        f"; {len(some)} links have their own delay: {', '.join(dict.fromkeys(some))} ms"
        if some
        else ""
    )
    return [f"each message is delayed by {result.delay_ms:g} ms{own}"]


def _sharding(result: BenchResult) -> list[str]:
    """Describe where the leaders run, if there are several shards."""
    if result.shards == 1:
        return []
    leaders = ", ".join(
        f"shard {shard} in process {process}" for shard, process in result.leaders.items()
    )
    return [f"{result.protocol} on {result.shards} shards; leaders: {leaders}"]

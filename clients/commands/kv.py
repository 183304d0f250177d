"""`gong kv`: read, write and list the keys of a running cluster."""

import json
import sys
from collections.abc import Awaitable, Callable
from dataclasses import dataclass, field
from typing import Any, Final

import click
lazy import trio

from gong.command_line import ExitCode
lazy from gong.clients import ClientError, Indeterminate, KvClient, open_client
lazy from gong.clients.admin.cluster_status import diagnose, with_cause
lazy from gong.clients.admin.discovery import Contact, client_of
lazy from gong.clients.commands.cluster_options import (
    cluster_options,
    options_of,
    shared_option,
)
lazy from gong.clients.connection import CannotConnect
lazy from gong.input_errors import InputError
lazy from gong.node.wire.kv import PAGE_KEYS_MAX
lazy from gong.node.wire.messages import COMMAND_BYTES_MAX

_EXIT_CODES: Final = {"ok": ExitCode.VALID, "unknown": ExitCode.UNDECIDED}
"""Exit codes by outcome. The outcomes `absent`, `mismatch` and `failed` exit with 1."""

_CONTROLS: Final = {
    code: f"\\x{code:02x}" for code in (*range(0x20), *range(0x7F, 0xA0)) if chr(code) not in "\t\n"
}
"""How a terminal is shown the control characters, with which a stored value could send it commands."""


@dataclass(frozen=True, slots=True)
class _Result:
    """How an operation ended."""

    outcome: str = "ok"
    message: str = ""
    """The text for standard error."""
    fields: dict[str, object] = field(default_factory=dict)
    """Additional fields for `--json`."""


class _Output:
    """Writes results to standard output as they arrive, so a long listing is not held in memory."""

    def __init__(self, *, as_json: bool) -> None:
        self.as_json = as_json
        self._is_terminal = sys.stdout.isatty()
        self.count = 0
        """How many keys have been listed."""

    def line(self, text: str) -> None:
        """Write a key or a value. A pipe gets it unchanged, which `click.echo` would not ensure."""
        if not self.as_json:
            shown = text.translate(_CONTROLS) if self._is_terminal else text
            sys.stdout.buffer.write(f"{shown}\n".encode())

    def item(self, **fields: str) -> None:
        """Write one key of a listing, with or without its value."""
        if self.as_json:
            sys.stdout.write((", " if self.count else '{"items": [') + json.dumps(fields))
        for text in fields.values():
            self.line(text)
        self.count += 1

    def finish(self, result: _Result, *, key: str | None) -> None:
        """Write the outcome of an operation on `key`, or of a listing if `key` is None."""
        if self.as_json:
            subject = {"count": self.count} if key is None else {"key": key}
            text = json.dumps({**subject, "outcome": result.outcome, **result.fields})
            if key is None:
                text = ("], " if self.count else '{"items": [], ') + text.removeprefix("{")
            sys.stdout.write(f"{text}\n")
        sys.stdout.flush()
        if result.message and (not self.as_json or "error" in result.fields):
            click.echo(result.message.translate(_CONTROLS), err=True)


def _check_utf8(
    context: click.Context, parameter: click.Parameter, value: str | None
) -> str | None:
    """Keys and values are Unicode strings, but a shell can pass any bytes."""
    try:
        (value or "").encode()
    except UnicodeEncodeError as error:
        reason = f"{value!r} is not UTF-8 at character {error.start}"
        raise click.BadParameter(reason, context, parameter) from error
    return value


def _options[CommandT: Callable[..., Any]](command: CommandT) -> CommandT:
    as_json = shared_option(
        "--json", "as_json", is_flag=True, help="Print the result as one JSON object."
    )
    return as_json(cluster_options(timeout_s=5)(command))


def _listing_options[CommandT: Callable[..., Any]](command: CommandT) -> CommandT:
    limit = click.option(
        "--limit", type=click.IntRange(min=1), metavar="N", help="List at most N keys."
    )
    after = click.option(
        "--after",
        metavar="KEY",
        callback=_check_utf8,
        help="List only the keys that sort after KEY. Use this to continue a listing.",
    )
    return limit(after(command))


@click.group("kv", epilog="Example: gong kv put colour blue")
@_options
def command() -> None:
    """Read, write and list the keys of a running cluster.

    If a replica fails, the command retries at another one. A write is never applied twice. The
    options below may come before or after the subcommand.

    \b
    Exit status:
      0    The operation succeeded.
      1    It did not take effect, the key is absent, or a condition is not met.
      2    The outcome is unknown: the write may or may not take effect.
      254  The arguments are invalid.
    """  # noqa: D301 - click reads the backspace


@command.command("get", epilog="Example: gong kv get users/ --prefix --limit 10")
@click.argument("key", callback=_check_utf8)
@click.option(
    "--prefix",
    is_flag=True,
    help="List all keys that start with KEY, as `list` does, each followed by its value.",
)
@click.option("--keys-only", is_flag=True, help="With --prefix, omit the values.")
@_listing_options
@_options
def get(
    key: str, limit: int | None, after: str | None, *, prefix: bool, keys_only: bool
) -> ExitCode:
    """Print the value of KEY, followed by a newline.

    A terminal shows control characters as escapes, and a pipe gets the exact bytes. The exit status
    is 1 if the key is absent.
    """
    if prefix:
        return _list(key, limit=limit, after=after, with_values=not keys_only)
    if keys_only or limit is not None or after is not None:
        raise InputError("--keys-only, --limit and --after require --prefix")

    async def operation(kv: KvClient, output: _Output) -> _Result:
        value = await kv.get(key)
        if value is None:
            return _Result("absent", f"{key} is absent", {"value": None})
        output.line(value)
        return _Result(fields={"value": value})

    return _run(operation, key=key)


@command.command("list", epilog="Example: gong kv list users/ --limit 100 --after users/ada")
@click.argument("prefix", default="", callback=_check_utf8)
@_listing_options
@_options
def list_keys(prefix: str, limit: int | None, after: str | None) -> ExitCode:
    """Print the keys that start with PREFIX, in order.

    Without PREFIX, all keys are listed. To print the values too, use `get --prefix`.

    The listing reflects every write that completed before it started. It is read in pages and is
    not a snapshot, so concurrent writes may or may not appear. See docs/store/kv.md.
    """
    return _list(prefix, limit=limit, after=after, with_values=False)


@command.command("put", epilog="Example: gong kv put settings < settings.json")
@click.argument("key", callback=_check_utf8)
@click.argument("value", required=False, callback=_check_utf8)
@click.option(
    "--if-absent", is_flag=True, help="Create KEY only if it is absent, and otherwise exit with 1."
)
@_options
def put(key: str, value: str | None, *, if_absent: bool) -> ExitCode:
    """Set KEY to VALUE.

    Without VALUE, the value is read from standard input, including any final newline. Put `--`
    before a key or value that starts with a hyphen.
    """
    text = _argument_or_stdin("VALUE", value)
    if if_absent:
        return _compare_and_set(key, None, text)
    return _write(key, lambda kv: kv.put(key, text))


@command.command("cas", epilog="Example: gong kv cas colour blue green")
@click.argument("key", callback=_check_utf8)
@click.argument("old", callback=_check_utf8)
@click.argument("new", required=False, callback=_check_utf8)
@_options
def cas(key: str, old: str, new: str | None) -> ExitCode:
    """Set KEY to NEW if its value is OLD (compare-and-set).

    The exit status is 1 if the key has another value or is absent. Without NEW, the new value is
    read from standard input. To create a key, use `put --if-absent`.
    """
    return _compare_and_set(key, old, _argument_or_stdin("NEW", new))


@command.command("delete", epilog="Example: gong kv delete colour")
@click.argument("key", callback=_check_utf8)
@_options
def delete(key: str) -> ExitCode:
    """Delete KEY.

    Deleting an absent key succeeds.
    """
    return _write(key, lambda kv: kv.delete(key))


@command.command("append", epilog="Example: date | gong kv append log")
@click.argument("key", callback=_check_utf8)
@click.argument("suffix", required=False, callback=_check_utf8)
@_options
def append(key: str, suffix: str | None) -> ExitCode:
    """Append SUFFIX to the value of KEY.

    An absent key counts as empty. Without SUFFIX, the suffix is read from standard input.
    """
    text = _argument_or_stdin("SUFFIX", suffix)
    return _write(key, lambda kv: kv.append(key, text))


def _argument_or_stdin(name: str, argument: str | None) -> str:
    """Return the argument, or standard input if the argument was omitted; raises InputError."""
    if argument is not None:
        return argument
    can_read = sys.stdin is not None and not sys.stdin.isatty()
    data = sys.stdin.buffer.read(COMMAND_BYTES_MAX + 1) if can_read else b""
    # An unset shell variable or a failed command in a pipeline must not erase a value.
    if not data:
        raise InputError(
            f"{name} is missing: pass it as an argument or pipe it to standard input "
            "(pass '' for an empty string)"
        )
    if len(data) > COMMAND_BYTES_MAX:
        raise InputError(
            f"standard input is longer than {COMMAND_BYTES_MAX:,} bytes, the limit of one request"
        )
    try:
        return data.decode()
    except UnicodeDecodeError as error:
        raise InputError(
            f"standard input is not UTF-8 at byte {error.start}; encode binary data first, for "
            "example with base64"
        ) from error


def _write(key: str, write: Callable[[KvClient], Awaitable[None]]) -> ExitCode:
    async def operation(kv: KvClient, _: _Output) -> _Result:
        await write(kv)
        return _Result()

    return _run(operation, key=key)


def _compare_and_set(key: str, old: str | None, new: str) -> ExitCode:
    async def operation(kv: KvClient, _: _Output) -> _Result:
        if await kv.cas(key, old, new):
            return _Result()
        message = f"{key} exists already" if old is None else f"{key} does not hold {old}"
        return _Result("mismatch", message)

    return _run(operation, key=key)


def _list(prefix: str, *, limit: int | None, after: str | None, with_values: bool) -> ExitCode:
    # One key beyond the limit shows whether there are more.
    page_size = PAGE_KEYS_MAX if limit is None else limit + 1

    async def operation(kv: KvClient, output: _Output) -> _Result:
        listing = kv.items if with_values else kv.keys
        async for item in listing(prefix, after=after, page_size=page_size):
            if output.count == limit:
                message = "gong: there are more keys; to continue, pass the last key to --after"
                return _Result(message=message, fields={"more": True})
            if isinstance(item, str):
                output.item(key=item)
            else:
                output.item(key=item[0], value=item[1])
        return _Result(fields={"more": False})

    return _run(operation, key=None)


def _run(
    operation: Callable[[KvClient, _Output], Awaitable[_Result]], *, key: str | None
) -> ExitCode:
    """Run `operation` once.

    Endpoints serve only to find the cluster. After that, all retries happen inside one client
    session, where the cluster recognizes a repeated write. Retrying here with a new client could
    apply it twice.
    """
    options = options_of(click.get_current_context())
    contact, output = options.contact(), _Output(as_json=options.as_json)

    async def with_client() -> _Result:
        began = trio.current_time()
        try:
            async with open_client(**await _locate(contact), timeout_s=options.timeout_s) as client:
                return await operation(KvClient(client), output)
        except (CannotConnect, ClientError) as error:
            has_timed_out = trio.current_time() - began >= options.timeout_s
            needs_cause = has_timed_out and isinstance(error, ClientError)
            why = with_cause(str(error), await diagnose(contact) if needs_cause else "")
            if isinstance(error, Indeterminate):
                message = f"gong: unknown: {why}; the write may or may not take effect"
                return _Result("unknown", message, {"error": why})
            incomplete = "the listing is incomplete: " if output.count else ""
            return _Result("failed", f"gong: not done: {incomplete}{why}", {"error": why})

    result = trio.run(with_client)
    output.finish(result, key=key)
    return _EXIT_CODES.get(result.outcome, ExitCode.NOT_VALID)


async def _locate(contact: Contact) -> dict[str, Any]:
    """Return the arguments of `open_client`; raises CannotConnect and InputError."""
    if contact.is_master:
        await contact.check()
        return {"master": contact.address}
    return client_of(await contact.find())

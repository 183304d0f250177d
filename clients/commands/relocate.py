"""`gong admin relocate`, and the search for misplaced keys in `gong admin check`."""

from dataclasses import asdict, dataclass, field
from typing import Any, Final

import click
lazy import trio

from gong.clients.commands.cluster_options import admin_options, options_of
lazy from gong.clients.admin.discovery import Found
lazy from gong.clients.admin.misplaced import Misplaced, Preference, open_shards
lazy from gong.clients.connection import CannotConnect
lazy from gong.clients.errors import ClientError
lazy from gong.command_line import ExitCode

_SHOWN_MAX: Final = 10


@dataclass(slots=True)
class Placement:
    """The result of a search for misplaced keys."""

    count: int = 0
    first: list[Misplaced] = field(default_factory=list)
    problem: str = ""
    """Why the search is incomplete, or an empty string."""

    @property
    def exit_code(self) -> ExitCode:
        """The exit code. A misplaced key takes precedence over an incomplete search."""
        if self.count:
            return ExitCode.NOT_VALID
        return ExitCode.UNDECIDED if self.problem else ExitCode.VALID

    def to_json(self) -> dict[str, Any]:
        """Return what `--json` prints."""
        first = [asdict(each) for each in self.first]
        return {"count": self.count, "first": first, "reason": self.problem}

    def to_lines(self) -> list[str]:
        """Return the first misplaced keys and a summary."""
        lines = [f"misplaced: {each}" for each in self.first]
        if self.count:
            keys = "1 key is" if self.count == 1 else f"{self.count:,} keys are"
            lines.append(f"{keys} in the wrong shard and cannot be read; run `gong admin relocate`")
        if self.problem:
            lines.append(f"unknown: the search for misplaced keys is incomplete: {self.problem}")
        return lines or ["all keys are in their shards"]


async def check_placement(found: Found, timeout_s: float) -> Placement:
    """Search all shards for misplaced keys, for at most `timeout_s`."""
    placement = Placement(problem="it timed out; pass a longer --timeout")
    with trio.move_on_after(timeout_s):
        try:
            _require_replicas(found)
            async with open_shards(found, timeout_s / 2) as shards:
                async for each in shards.misplaced():
                    placement.count += 1
                    if len(placement.first) < _SHOWN_MAX:
                        placement.first.append(each)
            placement.problem = ""
        except (CannotConnect, ClientError) as error:
            placement.problem = str(error)
    return placement


def _require_replicas(found: Found) -> None:
    for shard, located in enumerate(found.shards):
        if not located.replicas:
            raise CannotConnect(f"the master knows no replica of shard {shard} yet")


@click.command("relocate", epilog="Example: gong admin relocate --endpoints 127.0.0.1:7412")
@click.option(
    "--keep",
    type=click.Choice(["owner", "misplaced"]),
    help="The value to keep if a key also exists, with another value, in the shard that owns it.  "
    "[default: change neither]",
)
@admin_options
def relocate(keep: Preference | None) -> ExitCode:
    """Move misplaced keys to the shards that own them.

    `gong admin check` finds such keys. Upgrade all replicas first. The cluster keeps serving
    requests, and an interrupted command can be run again. The exit status is 1 if a key was left
    because it has two different values.
    """
    options = options_of(click.get_current_context())
    contact = options.contact()
    moved = left = 0

    async def move_all() -> None:
        nonlocal moved, left
        found = await contact.find()
        _require_replicas(found)
        async with open_shards(found, options.timeout_s) as shards:
            async for each in shards.misplaced():
                if await shards.move(each, keep):
                    moved += 1
                else:
                    left += 1
                    click.echo(f"conflict: {each}, which has another value for it")

    try:
        trio.run(move_all)
    except (CannotConnect, ClientError) as error:
        click.echo(f"gong: not done: {error}; keys moved so far: {moved:,}", err=True)
        return ExitCode.NOT_VALID
    advice = f"; conflicts: {left:,}; choose with --keep owner or --keep misplaced" if left else ""
    click.echo(f"keys moved: {moved:,}{advice}")
    return ExitCode.NOT_VALID if left else ExitCode.VALID

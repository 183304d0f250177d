"""`gong images`: list or empty the cache of unpacked container images."""

import click
import msgspec

lazy from gong.harness.containers.images import cache
lazy from gong.harness.errors import as_input_error
lazy from gong.harness.formatting.plurals import count_of
lazy from gong.harness.formatting.terminal import echo
lazy from gong.harness.formatting.text import short_id
lazy from gong.harness.run.set_up import cache as set_ups

_EPILOG = """\b
Example:
  gong images --clear
"""


@click.command("images", epilog=_EPILOG)
@click.option(
    "--clear", is_flag=True, help="Remove the saved set-ups, and all images that are not in use."
)
@click.option("--json", "is_json", is_flag=True, help="Print the result as one JSON object.")
def command(*, clear: bool, is_json: bool) -> None:
    """List the container images that gong has unpacked, or remove them.

    The cache is in $XDG_CACHE_HOME/gong, by default in ~/.cache/gong. The images of Docker and
    Podman are not affected. A replay needs the images of its run, so keep those that you have
    rebuilt since.
    """
    with as_input_error(OSError, where=str(cache.directory())):
        if clear:
            removed, kept = cache.remove_unused()
            set_ups.trim(0)
            in_use = f" {count_of(kept, 'image is', 'images are')} still in use." if kept else ""
            echo(f"Removed {count_of(removed, 'image')}.{in_use}", err=is_json)
        entries = cache.entries()
        sizes = [status.st_size for status in set_ups.statuses().values()]
    if is_json:
        listed = [{"name": e.name, "id": e.id, "bytes": e.size_bytes} for e in entries]
        echo(msgspec.json.encode({"directory": str(cache.directory()), "images": listed}))
    elif not clear:
        width = max((len(entry.name) for entry in entries), default=0)
        for entry in entries:
            echo(f"{entry.name:{width}}  {short_id(entry.id)}  {entry.size_bytes / 1e6:6,.0f} MB")
        total_mb = sum(entry.size_bytes for entry in entries) / 1e6
        echo(f"{cache.directory()} has {count_of(len(entries), 'image')} ({total_mb:,.0f} MB).")
        if sizes:
            saved = count_of(len(sizes), "saved set-up")
            echo(f"{set_ups.directory()} has {saved} ({sum(sizes) / 1e6:,.0f} MB).")

"""`gong admin health`: one exit status for scripts and monitors."""

from functools import partial

import click
lazy import trio

from gong.clients.commands.cluster_options import admin_options, options_of
lazy from gong.clients.admin.health import check_health
lazy from gong.command_line import ExitCode


@click.command("health", epilog="Example: gong admin health --endpoints 127.0.0.1:7412 --timeout 5")
@admin_options
@click.pass_context
def health(context: click.Context) -> ExitCode:
    """Check that all members are ready and agree, and that the cluster can commit.

    The command commits a no-op, and changes no key. The exit status is 0 if the cluster is healthy,
    and 1 if it is not, cannot be reached, or does not respond within the timeout.
    """
    options = options_of(context)
    found = trio.run(partial(check_health, options.contact(), timeout_s=options.timeout_s))
    if found.problems:
        click.echo("\n".join(["NOT healthy", *found.problems, *found.outdated]))
        return ExitCode.NOT_VALID
    if found.outdated:
        summary = "all members are ready, a no-op was committed, and a deployment is unfinished"
    else:
        summary = "all members are ready, have committed a no-op, and have the same state"
    click.echo("\n".join([f"healthy: {summary}", *found.outdated]))
    return ExitCode.VALID

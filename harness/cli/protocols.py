"""The Click parameter type for `--protocol`."""

from typing import Any

import click

lazy from gong.node.protocols import PROTOCOLS, UnknownProtocol, find_protocol


class ProtocolName(click.ParamType[str]):
    """The name of a built-in protocol, or `package.module:NAME`."""

    name = "protocol"

    def __init__(self, **aliases: str) -> None:
        """`aliases` are further short names for protocols in modules."""
        self._aliases = aliases

    def get_metavar(self, param: click.Parameter, ctx: click.Context) -> str:
        """List the names in the style of `click.Choice`."""
        return f"[{'|'.join([*PROTOCOLS, *self._aliases])}|MODULE:NAME]"

    def convert(
        self,
        value: Any,  # noqa: ANN401 - the signature is click's
        param: click.Parameter | None,
        ctx: click.Context | None,
    ) -> str:
        """Return the name that `find_protocol` takes, or fail if the protocol does not exist."""
        value = self._aliases.get(value, value)
        try:
            find_protocol(str(value))
        except UnknownProtocol as why:
            self.fail(str(why), param, ctx)
        return str(value)

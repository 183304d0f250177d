"""The words that messages use for the parts of a system which its author has written."""

from dataclasses import dataclass


@dataclass(frozen=True, slots=True, kw_only=True)
class Terms:
    """The defaults are those of an adapter. A class declares others as `_gong_terms`."""

    system: str = "adapter"
    client: str = "adapter"
    """The code that sends the requests."""
    library_owner: str = "adapter"
    """What has the attribute `async_library`."""
    begin: str = "begin()"
    address_advice: str = "the adapter must make it listen on node.host and node.port()"


def terms_of(system: object) -> Terms:
    """Return the terms that the class of a system declares."""
    return getattr(type(system), "_gong_terms", Terms())

"""Standing in for the driver."""

from gong.node.runtime.inbox import Inbox


async def take_all[EventT](inbox: Inbox[EventT]) -> list[EventT]:
    """Wait for events and take all of them."""
    await inbox.wait()
    return inbox.take_all()

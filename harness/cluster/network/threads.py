"""Call into Trio's thread, either from that thread or from an adapter's blocking thread."""

from collections.abc import Callable

import trio


def on_trio[**P, T](
    token: trio.lowlevel.TrioToken, call: Callable[P, T], *arguments: P.args, **named: P.kwargs
) -> T:
    """Call the function in Trio's thread and return its result."""
    try:
        is_here = trio.lowlevel.current_trio_token() is token
    except RuntimeError:
        is_here = False
    if is_here:
        return call(*arguments, **named)
    return trio.from_thread.run_sync(lambda: call(*arguments, **named), trio_token=token)

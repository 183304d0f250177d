"""Let asyncio and blocking code use an object that is written for Trio.

    caller ──▶ Proxy ── Job ──▶ TrioThread ──▶ the object
       ▲                            │
       └────────── Signal ──────────┘

Under Trio, the caller gets the object itself. Elsewhere, the object lives in a thread of its own.
Trio's guest mode would need no thread, but a replica would then sync its disk in the application's
event loop, and miss heartbeats whenever the application blocked that loop.

Start with `opening`. `proxies` forwards calls, `blocks` forwards `with` blocks, `thread` runs both,
and `callers` waits for them.
"""

from gong.node.bridge.opening import Opening, bridged
from gong.node.bridge.proxies import Blocking, Owned, Proxy, blocking_form, same_form

__all__ = ["Blocking", "Opening", "Owned", "Proxy", "blocking_form", "bridged", "same_form"]

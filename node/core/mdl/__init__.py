"""Multi-dispatch linearizability: a session's concurrent operations, in issue order across shards.

Start with `replica`, then `leader`, which lists a shard leader's components. docs/internals/mdl.md
explains the protocol. The comments refer to these rules, which close the gaps F1 to F13 in the
recovery procedure of the published design:

- F1. A decision takes effect only if it is the current leader's next one. Accepting slots only in
  order would also work, but each lost message would cost a round trip.
- F2. A shard logs a fence before it responds that it knows no stamps.
- F3. A request for stamps waits only for a later operation of the same session.
- F4. A failure is reported only after it has been executed.
- F5. A failure is remembered for the rest of the session.
- F6. An operation that was not announced, and its direct successors on the same shard, are not
  certain until it is executed.
- F8. A placed or failed operation is never announced or placed again.
- F10. A new leader takes over the announced operations.
- F13. Stamps are kept until the client has the response, after which the operation counts as
  certain.

F7, F9 and F11 concern the buffers that gong does not have, and F12 is the incomplete proof that the
one in `recoverer` replaces. One further rule has no number. A query waits for the decisions that
other shards have been told about. Otherwise it could miss an operation whose successor was
observed.
"""

from gong.node.core.mdl.messages import MESSAGES as MESSAGES, ShardMessage as ShardMessage
from gong.node.core.mdl.replica import Mdl as Mdl
from gong.node.core.mdl.settings import Coordination as Coordination, Limits as Limits

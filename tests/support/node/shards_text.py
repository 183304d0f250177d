"""What happens between shards, one line each: for golden files."""

from collections.abc import Callable
from typing import assert_never

from gong.node.core.mdl import ShardMessage
from gong.node.core.mdl.messages import (
    Chain,
    Coordinate,
    Coordinated,
    StampsReply,
    StampsRequest,
    Tag,
    TermBegan,
)
from gong.node.dispatch import Announce, Begin, Entry, Fail, Fence, Place, Term
from gong.node.wire.kv import decode_result
from gong.node.wire.messages import Executed, Expired, Failed, Interrupted, NotExecuted, Opened

Name = Callable[[int], str]


def term_text(term: Term) -> str:
    """As ballots are printed."""
    return f"{term[0]}.{term[1]}"


def tag_text(tag: Tag | Chain) -> str:
    """Tokens count from 1000 there."""
    return f"{chr(ord('a') + tag.token - 1000)}#{tag.seq}"


def chain_text(chain: Chain) -> str:
    """An operation and its stamps."""
    return f"{tag_text(chain)}@{stamps_text(chain.stamps)}"


def stamps_text(stamps: tuple[int, ...]) -> str:
    """Those of its predecessors first."""
    return "-".join(map(str, stamps)) or "old"


def message_text(message: ShardMessage) -> str:
    """One message, all of it."""
    match message:
        case TermBegan(shard, term):
            return f"TermBegan shard={shard} {term_text(term)}"
        case Coordinate(_, tags):
            return f"Coordinate {_list(map(tag_text, tags))}"
        case Coordinated(_, term, certain, failed):
            text = f"Coordinated by {term_text(term)}"
            text += f" certain {_list(map(chain_text, certain))}" if certain else ""
            return text + (f" failed {_list(map(tag_text, failed))}" if failed else "")
        case StampsRequest(_, term, tags):
            return f"StampsRequest for {term_text(term)} of {_list(map(tag_text, tags))}"
        case StampsReply(_, term, asked, found, unknown):
            text = f"StampsReply by {term_text(term)} for {term_text(asked)}"
            text += f" found {_list(map(chain_text, found))}" if found else ""
            return text + (f" unknown {_list(map(tag_text, unknown))}" if unknown else "")
    assert_never(message)


def entry_text(name: str, seq: int, entry: Entry | None) -> str:
    """One entry of the log."""
    match entry:
        case None:
            return "not an entry"
        case Begin(term):
            return f"Begin {term_text(term)}"
        case Fence(shard, term):
            return f"Fence shard={shard} {term_text(term)}"
        case Announce(after, _):
            return f"Announce {name}#{seq} after={after}"
        case Place(term, decision, stamps, _):
            return f"Place {name}#{seq}@{stamps_text(stamps)} {term_text(term)}/{decision}"
        case Fail(term, decision):
            return f"Fail {name}#{seq} {term_text(term)}/{decision}"
    assert_never(entry)


def answer_text(
    answer: Executed | Expired | Failed | NotExecuted | Interrupted | Opened,
) -> str:
    """What a client is told."""
    match answer:
        case Executed(_, _, body):
            return f"executed, {decode_result(body)}"
        case NotExecuted(_, _, reason):
            return f"not executed: {reason}"
        case _:
            return type(answer).__name__.lower()


def _list(texts: map[str]) -> str:
    return ",".join(texts)

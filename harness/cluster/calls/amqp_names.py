"""Name the requests of AMQP 0-9-1, whose methods are numbers, as in `basic.publish orders`."""

from struct import Struct
from typing import Final

GREETING: Final = b"AMQP\0\0\x09\x01"
_FRAME: Final = Struct("!BxxI")
_METHOD, _HEARTBEAT = 1, 8
_CLASSES: Final = {
    10: ("connection", {11: "start-ok", 31: "tune-ok", 40: "open", 50: "close", 51: "close-ok"}),
    20: ("channel", {10: "open", 20: "flow", 21: "flow-ok", 40: "close", 41: "close-ok"}),
    40: ("exchange", {10: "declare", 20: "delete", 30: "bind", 40: "unbind"}),
    50: ("queue", {10: "declare", 20: "bind", 30: "purge", 40: "delete", 50: "unbind"}),
    60: (
        "basic",
        {10: "qos", 20: "consume", 30: "cancel", 40: "publish", 70: "get"}
        | {80: "ack", 90: "reject", 110: "recover", 120: "nack"},
    ),
    85: ("confirm", {10: "select"}),
    90: ("tx", {10: "select", 20: "commit", 30: "rollback"}),
}
_WITH_NAME: Final = ("exchange.", "queue.", "basic.consume", "basic.get", "basic.publish")
"""The arguments of these methods begin with two reserved bytes, and a queue or an exchange."""


def amqp_words(request: bytes) -> str:
    """Return the first method in these frames, with its queue, or its exchange and routing key."""
    if request.startswith(GREETING):
        return "connection.start"
    while len(request) > _FRAME.size and request[0] == _HEARTBEAT:
        if not (request := request[_FRAME.size + 1 :]):
            return "connection.heartbeat"
    payload = request[_FRAME.size :]
    group, methods = _CLASSES.get(int.from_bytes(payload[:2]), ("", {}))
    if not (method := methods.get(int.from_bytes(payload[2:4]))) or request[0] != _METHOD:
        return ""
    words, rest = [f"{group}.{method}"], payload[6:]
    name_count = 1 if words[0].startswith(_WITH_NAME) else 0
    if method == "publish":  # the routing key follows the exchange
        name_count += 1
    for _ in range(name_count):
        end = 1 + int.from_bytes(rest[:1])
        name, rest = rest[1:end].decode("ascii", "replace"), rest[end:]
        words.append("amq.gen" if name.startswith("amq.gen-") else name)
    return " ".join(word for word in words if word and word.isprintable())

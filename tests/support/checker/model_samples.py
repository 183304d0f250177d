"""For each built-in model, a write and a read that sees it. A new model must be added here."""

import json

import gong


def _plain(write, read, result=None, wrap=lambda value: value):
    return lambda value, seen: [
        {"f": write, "value": value, "output": result},
        {"f": read, "output": wrap(seen)},
    ]


def _listed(value):
    return [] if value is None else [value]


def _transactions(write, wrap):
    return lambda value, seen: [
        {"f": "txn", "value": [[write, 1, value]], "output": [[write, 1, value]]},
        {"f": "txn", "value": [["r", 1, None]], "output": [["r", 1, wrap(seen)]]},
    ]


SAMPLES = {
    **dict.fromkeys(("register", "cas-register"), _plain("write", "read")),
    "kv": _plain("put", "get"),
    "swap-register": _plain("swap", "swap"),
    "fifo-queue": _plain("enqueue", "dequeue"),
    "stack": _plain("push", "pop"),
    "priority-queue": _plain("insert", "poll"),
    **dict.fromkeys(("set", "eventual-set", "set-full"), _plain("add", "read", wrap=_listed)),
    "mutex": lambda _, seen: [{"f": "acquire"}, {"f": "release" if seen else "acquire"}],
    **dict.fromkeys(
        ("counter", "eventual-counter", "counter-bounds"),
        _plain("add", "read", wrap=lambda v: v or 0),
    ),
    "append-list": _plain("append", "read", wrap=_listed),
    **dict.fromkeys(
        ("versioned-kv", "revisioned-kv"), _plain("put", "get", 1, lambda v: v and [v, 1])
    ),
    "range-kv": lambda value, seen: [
        {"f": "put", "key": "k", "value": value},
        {"f": "get", "key": "k", "output": seen},
    ],
    "mvcc-kv": lambda value, seen: [
        {"f": "put", "key": "k", "value": value, "output": value + 1},
        {
            "f": "get",
            "key": "k",
            "output": [value + 1, [["k", v, value + 1] for v in _listed(seen)]],
        },
    ],
    "watch": lambda value, seen: [
        {"f": "put", "key": "k", "value": value, "output": value + 1},
        {
            "f": "watch",
            "key": "k",
            "output": [value, [["k", v, value + 1] for v in _listed(seen)], value + 1],
        },
    ],
    "offset-log": _plain("append", "read", 0, _listed),
    "at-least-once-queue": _plain("enqueue", "drain", wrap=_listed),
    "bank": lambda value, seen: [
        {"f": "read", "output": {"a": value, "b": 0}},
        {"f": "read", "output": {"a": 0, "b": seen or 0}},
    ],
    "unique-ids": lambda _, seen: [
        {"f": "generate", "output": 1},
        {"f": "generate", "output": seen or 1},
    ],
    "echo": lambda value, seen: [{"f": "echo", "value": value, "output": v} for v in (value, seen)],
    "kafka-log": lambda value, seen: [
        {"f": "send", "key": "k", "value": value, "output": 0},
        {"f": "final-poll", "key": "k", "value": 0, "output": [[0, v] for v in _listed(seen)]},
    ],
    "txn-list-append": _transactions("append", _listed),
    "txn-rw-register": _transactions("w", lambda value: value),
}
"""Each takes the value that is written and the value that is read. Reading None is a violation."""


def saved(path, records):
    """Write the records as operations that follow each other, and load them."""
    timed = (
        {"process": n, "call": 10 * n, "return": 10 * n + 5, "value": None, **r}
        for n, r in enumerate(records)
    )
    path.write_text("".join(f"{json.dumps(record)}\n" for record in timed))
    return gong.load(path)

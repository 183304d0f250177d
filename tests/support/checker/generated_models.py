"""Generate models as users write them, with histories whose verdict is known without the checker.

    generated = generate(seed)
    model = generated.model()                    # `generated.source` is its text; `inspect` finds it
    history = generated.history(rng, operations=200, clients=5, unknown=0.03, crashes=2)
    generated.is_linearizable(history)           # by trying every order; for short histories

A model is a data type, some of its operations, and a style. The histories and the oracle evaluate the
expressions of the operations directly, so they share no code with the generated class or with gong.
"""

import linecache
import random
import sys
from dataclasses import dataclass, replace
from functools import cache
from textwrap import indent
from types import ModuleType

from msgspec import structs

from gong.history import Outcome
from tests.support.strategies import operation


@dataclass(frozen=True)
class Op:
    """Each string is an expression of the content `s`, the argument `v` and the content `EMPTY`."""

    name: str
    after: str = "s"
    result: str | None = None
    argument: str = "None"
    """An expression of `rng` and of a unique number `n`."""
    reveals: str | None = None
    """The only content in which the operation can return `out`."""
    overwrites: bool = False
    grows: bool = False


@dataclass(frozen=True)
class DataType:
    name: str
    empty: str
    required: tuple[Op, ...]
    """The first is an update, and the second is a read of the whole content."""
    optional: tuple[Op, ...]
    impossible: object
    """A result that this read can never have."""
    may_become: str | None = None
    """Whether growing operations can lead from the content `s` to `wanted`."""


RESET = Op("reset", "EMPTY", overwrites=True)
SIZE = Op("size", result="len(s)")
NEVER = -(10**9)
DATA_TYPES = (
    DataType(
        "log",
        "()",
        (
            Op("append", "(*s, v)", argument="n", grows=True),
            Op("read", result="list(s)", reveals="tuple(out)"),
        ),
        (RESET, SIZE, Op("last", result="s[-1] if s else None"), Op("drain", "EMPTY", "list(s)")),
        [NEVER],
        "wanted[: len(s)] == s",
    ),
    DataType(
        "tags",
        "frozenset()",
        (
            Op("add", "s | {v}", argument="rng.choice([n, n % 5])", grows=True),
            Op("read", result="sorted(s)", reveals="frozenset(out)"),
        ),
        (
            RESET,
            SIZE,
            Op("has", result="v in s", argument="n % 5"),
            Op("discard", "s - {v}", "v in s", "n % 5"),
        ),
        [NEVER],
        "s <= wanted",
    ),
    DataType(
        "owner",
        "None",
        (
            Op("create", "v if s is None else s", "s is None", "n"),
            Op("read", result="s", reveals="out"),
            Op("delete", "EMPTY", "s is not None"),
        ),
        (Op("put", "v", argument="n", overwrites=True), Op("exists", result="s is not None")),
        NEVER,
    ),
    DataType(
        "count",
        "0",
        (
            Op("add", "s + v", argument="rng.randint(1, 3)", grows=True),
            Op("read", result="s", reveals="out"),
        ),
        (
            RESET,
            Op("next", "s + 1", "s + 1", grows=True),
            Op("take", "s - v if s >= v else s", "s >= v", "rng.randint(1, 4)"),
        ),
        NEVER,
        "s <= wanted",
    ),
    DataType(
        "queue",
        "()",
        (
            Op("offer", "(*s, v) if len(s) < 3 else s", "len(s) < 3", "n"),
            Op("list", result="list(s)", reveals="tuple(out)"),
            Op("take", "s[1:] if len(s) > 1 else EMPTY", "s[0] if s else None"),
        ),
        (RESET, SIZE),
        [NEVER],
    ),
    DataType(
        "fields",
        "frozenset()",
        (
            Op("set", "frozenset({**dict(s), v[0]: v[1]}.items())", None, "[rng.choice('xy'), n]"),
            Op("read", result="dict(s)", reveals="frozenset(out.items())"),
        ),
        (RESET, Op("field", result="dict(s).get(v)", argument="rng.choice('xy')")),
        {"x": NEVER},
    ),
)
OPEN = Op("open", "EMPTY", overwrites=True)
COPY = Op("copy", "other", argument="rng.choice('ab')")
"""In a model over several keys, this replaces a key's content with that of the key `v`."""
DECLARATIONS = ("is_observer", "only_in", "overwrites", "grows")

BOXES = {
    "plain": "",
    "named tuple": "class Box(NamedTuple):\n    content: object\n",
    "dataclass": "@dataclass(frozen=True)\nclass Box:\n    content: object\n",
}
CLASSES = {
    "plain": "class Generated(gong.Model):\n    initial = {}\n",
    "instance": (
        "class Generated(gong.Model):\n    def __init__(self):\n        self.initial = {}\n"
    ),
    "frozen": "@dataclass(frozen=True)\nclass Generated(gong.Model):\n    initial: object = {}\n",
    "property": (
        "class Generated(gong.Model):\n    @property\n    def initial(self):\n        return {}\n"
    ),
}
HEAD = """\
from dataclasses import dataclass
from typing import NamedTuple

import gong
from gong.checker import ANYWHERE, several

"""


@cache
def _compiled(expression):
    return compile(expression, "<expression>", "eval")


def _value(expression, **names):
    return eval(_compiled(expression), names)


@dataclass(frozen=True, kw_only=True)
class Generated:
    """The description of a model. Use `dataclasses.replace` to fix a part of its style."""

    data_type: DataType
    ops: tuple[Op, ...]
    dispatch: str
    """How `step` chooses an operation: "if", "match" or "methods"."""
    box: str
    class_style: str
    uses_initial: bool
    """Whether `step` writes `self.initial` for the empty state."""
    keys: str
    """"none", "separate" (each key is an object) or "coupled" (all keys share one state)."""
    must_open: bool
    """Whether `step` raises an exception on a key that is not open. Each history opens all first."""
    nondeterministic: bool
    """Whether the first of the operations may silently do nothing."""
    declarations: tuple[str, ...]
    """All of them are true."""

    def model(self):
        """Return a new instance."""
        return _module(self.source).Generated()

    @property
    def source(self):
        """The text of a file that defines the model."""
        names = tuple(op.name for op in self._all_ops)
        members = [f"name, operations = {self.data_type.name!r}, {names!r}\n", *self._steps()]
        if self.nondeterministic:
            members.insert(0, "nondeterministic = True\n")
        if self.keys == "coupled":
            members.append("def partition(self, operation):\n    return None\n")
        members += self._declarations()
        initial = self._boxed(self.data_type.empty)
        if self.keys == "coupled" or self.must_open:
            initial = "frozenset()" if self.keys == "coupled" else "'closed'"
        head = f"{HEAD}{BOXES[self.box]}\n{CLASSES[self.class_style].format(initial)}\n"
        return head + indent("\n".join(members), "    ")

    # The source

    @property
    def _all_ops(self):
        return (*self.ops, *[COPY] * (self.keys == "coupled"), *[OPEN] * self.must_open)

    def _boxed(self, content):
        return content if self.box == "plain" else f"Box({content})"

    def _unboxed(self, state):
        return state if self.box == "plain" else f"{state}.content"

    def _steps(self):
        step = "def step(self, state, action):\n    v = action.value\n"
        bodies = {op.name: self._body(op) for op in self._all_ops}
        if self.dispatch == "methods":
            yield "def step(self, state, action):\n" + indent(
                "return getattr(self, f'on_{action.f}')(state, action)\n", "    "
            )
            for name, body in bodies.items():
                yield step.replace("step", f"on_{name}") + indent(body, "    ")
        elif self.dispatch == "match":
            cases = (f"case {name!r}:\n{indent(body, '    ')}" for name, body in bodies.items())
            yield f"{step}    match action.f:\n{indent(''.join(cases), '        ')}"
        else:
            *cases, (_, last) = bodies.items()
            tests = (f"if action.f == {name!r}:\n{indent(body, '    ')}" for name, body in cases)
            yield step + indent("".join(tests) + last, "    ")

    def _body(self, op):
        is_coupled, empty = self.keys == "coupled", self.data_type.empty
        lines = ["contents = dict(state)"] if is_coupled else []

        def content_of(key):
            if self.must_open:
                return self._unboxed(f"contents[{key}]")
            return self._unboxed(f"contents.get({key}, {self._boxed(empty)})")

        if op is COPY:
            lines.append(f"other = {content_of('v')}")
        elif not op.overwrites and is_coupled:
            lines.append(f"s = {content_of('action.key')}")
        elif not op.overwrites:
            if self.must_open:
                lines.append("if state == 'closed':\n    raise KeyError(action.key)")
            lines.append(f"s = {self._unboxed('state')}")
        if op.result is not None:
            test = f"action.output is not gong.UNKNOWN and action.output != ({op.result})"
            lines.append(f"if {test}:\n    return gong.ILLEGAL")
        if self.uses_initial and not (is_coupled or self.must_open):
            empty = self._unboxed("self.initial")
        after = self._boxed(op.after.replace("EMPTY", empty))
        if is_coupled:
            after = f"frozenset({{**contents, action.key: {after}}}.items())"
        if self.nondeterministic and op is self.ops[0]:
            after = f"several([state, {after}])"
        return "\n".join([*lines, f"return {'state' if op.after == 's' else after}\n"])

    def _declarations(self):
        def names(method, test):
            chosen = tuple(op.name for op in self._all_ops if test(op))
            return f"def {method}(self, action):\n    return action.f in {chosen!r}\n"

        read, may_become = self.ops[1], self.data_type.may_become
        if "is_observer" in self.declarations:
            yield names("is_observer", lambda op: op.after == "s")
        if self.keys == "coupled":
            return
        if "overwrites" in self.declarations:
            yield names("overwrites", lambda op: op.overwrites)
        if "only_in" in self.declarations:
            yield (
                "def only_in(self, action):\n    out = action.output\n"
                f"    is_known = action.f == {read.name!r} and out is not gong.UNKNOWN\n"
                f"    return {self._boxed(read.reveals)} if is_known else ANYWHERE\n"
            )
        if "grows" in self.declarations and may_become and not self.nondeterministic:
            yield names("grows", lambda op: op.grows)
            yield (
                "def may_become(self, state, wanted):\n"
                "    if 'closed' in (state, wanted):\n        return True\n"
                f"    s, wanted = {self._unboxed('state')}, {self._unboxed('wanted')}\n"
                f"    return {may_become}\n"
            )

    # The meaning

    def _effects(self, contents, op, key, value):
        """Return the result of an operation, and all contents by key that may follow it."""
        empty = _value(self.data_type.empty)
        names = {"s": contents.get(key, empty), "v": value, "EMPTY": empty}
        names["other"] = contents.get(value, empty) if op is COPY else None
        following = [contents | {key: _value(op.after, **names)}]
        if self.nondeterministic and op is self.ops[0]:
            following.append(contents)
        return _value(op.result or "None", **names), following

    def history(self, rng, *, operations, clients, unknown=0.0, crashes=0, lost=0):
        """Return a history of a correct object, which is linearizable unless `lost` is set.

        `unknown` is the share of operations that time out, and a crash does that to all in flight.
        Half of those take effect. The last crash undoes the `lost` operations before it, which
        usually, but not always, is a violation.
        """
        keys = [None] if self.keys == "none" else ["a", "b"]
        free_at, spans = [0.0] * clients, []
        for _ in range(operations):
            call = min(free_at)
            free_at[free_at.index(call)] = end = call + rng.lognormvariate(0, 0.5)
            spans.append((rng.uniform(call, end), call + rng.random() * 1e-6, end))
        moments = [min(free_at) * (n + rng.random()) / crashes for n in range(crashes)]
        rows = [(-2.0, -1.0, "open", key, None, None) for key in keys if self.must_open]
        past = [{}]
        for n, (point, call, end) in enumerate(sorted(spans)):
            if lost and point > moments[-1]:
                past, lost = past[: max(1, len(past) - lost)], 0
            op = rng.choice([*self.ops[:2], *(op for op in self._all_ops if op is not OPEN)])
            key, value = rng.choice(keys), _value(op.argument, rng=rng, n=n)
            output, following = self._effects(past[-1], op, key, value)
            if rng.random() < unknown or any(call < moment < end for moment in moments):
                rows.append((call, None, op.name, key, value, None))
                following = rng.choice([following, past[-1:]])
            else:
                rows.append((call, end, op.name, key, value, output))
            past.append(rng.choice(following))
        return _ranked(rows)

    def with_impossible_read(self, history, rng):
        """Return the history with a result that no order explains, or None if it has no read."""
        reads = [o for o in history if o.f == self.ops[1].name and o.outcome is Outcome.OK]
        return _changed(history, rng.choice(reads), self.data_type.impossible) if reads else None

    def with_other_result(self, history, rng):
        """Return the history with one result replaced by that of a similar operation, if any."""
        done = [o for o in history if o.outcome is Outcome.OK]
        pairs = [(a, b) for a in done for b in done if a.f == b.f and a.output != b.output]
        if not pairs:
            return history
        one, other = rng.choice(pairs)
        return _changed(history, one, other.output)

    def is_linearizable(self, history, *, situations_max=100_000):
        """Try every order. Return None if there are too many situations."""
        ops = {op.name: op for op in self._all_ops}
        todo, seen = [(frozenset(range(len(history))), {})], set()
        while todo and len(seen) <= situations_max:
            left, contents = todo.pop()
            ends = [history[i].return_ for i in left if history[i].return_ is not None]
            if not ends:
                return True
            first_end = min(ends)
            for o in (
                history[i] for i in sorted(left, reverse=True) if history[i].call < first_end
            ):
                output, following = self._effects(contents, ops[o.f], o.key, o.value)
                for after in following if o.return_ is None or output == o.output else ():
                    if (name := (left - {o.index}, frozenset(after.items()))) not in seen:
                        seen.add(name)
                        todo.append((name[0], after))
        return None if todo else False


def generate(seed, **fixed):
    """Return the model of a seed. `fixed` replaces fields of `Generated`."""
    rng = random.Random(seed)
    data_type = fixed.get("data_type") or rng.choice(DATA_TYPES)
    declared = [name for name in DECLARATIONS if rng.random() < 0.75]
    generated = Generated(
        data_type=data_type,
        ops=(*data_type.required, *(op for op in data_type.optional if rng.random() < 0.6)),
        dispatch=rng.choice(["if", "match", "methods"]),
        box=rng.choice(["plain", *BOXES]),
        class_style=rng.choice(list(CLASSES)),
        uses_initial=rng.random() < 0.7,
        keys=rng.choice(["none", "none", "none", "separate", "coupled"]),
        must_open=rng.random() < 0.25,
        nondeterministic=rng.random() < 0.15,
        declarations=tuple(declared if rng.random() < 0.5 else ()),
    )
    return replace(generated, **fixed)


@cache
def _module(source):
    """Run the source as a module whose text `inspect` can find."""
    module = ModuleType(f"generated_model_{_module.cache_info().misses}")
    module.__file__ = file = f"{module.__name__}.py"
    linecache.cache[file] = (len(source), None, source.splitlines(keepends=True), file)
    sys.modules[module.__name__] = module
    exec(compile(source, file, "exec"), vars(module))
    return module


def _ranked(rows):
    rows = sorted(rows, key=lambda row: row[0])
    events = [
        (row[end], end, n) for n, row in enumerate(rows) for end in (0, 1) if row[end] is not None
    ]
    ranks = {(n, end): rank for rank, (_, end, n) in enumerate(sorted(events))}
    return [
        operation(n, f, value, output, key=key, call=ranks[n, 0], return_=ranks.get((n, 1)))
        for n, (_, _, f, key, value, output) in enumerate(rows)
    ]


def _changed(history, one, output):
    return [structs.replace(o, output=output) if o is one else o for o in history]

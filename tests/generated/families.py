"""Draw the cases of each family. The kind of system and the mode take turns, and the seed draws the rest."""

import re
from dataclasses import replace
from random import Random

from gong.findings import Kind
from gong.harness.run.result import RunResult
from tests.generated.case import (
    BUSY,
    COMPOSED,
    DISK_FAULTS,
    KINDS,
    MODES,
    STARTS,
    WITH_TEST_FILE,
    Case,
)

_WORKLOADS = {
    "adapter": ("kv", "txn-list-append", "eventual-set", "orders", "invariant"),
    "maelstrom": ("kv", "txn-list-append", "eventual-set"),
    "templates": ("orders",),
}
_LEVELS = ("serializable", "snapshot-isolation", "read-committed")
_DRIVERS = ("parallel_driver", "serial_driver", "singleton_driver")
_CHECKS = ("anytime", "finally", "eventually")
_CLUSTERS = ("adapter", "maelstrom")
_FAULTS = (
    *("kill:back", "kill:front", "pause:back", "terminate:back", "partition:front-back"),
    *("power-cut:back", "torn-write:back", "crash-points:back", "disk-slow:back"),
)
_DRILLS = ("sole-witness", "kill-after-bulk")
_BY_HAND = re.compile(
    r"own|(kill|pause|terminate|partition|power-cut|disk-\w+)(-all|-leader)?(:[\w-]+)?"
)


def _correct(seed, random):
    """Return a correct system with a test that it passes."""
    kind = KINDS[seed % len(KINDS)]
    mode = random.choices(MODES, (4, 2, 1))[0]
    workload = random.choice(_WORKLOADS.get(kind, ("orders", "invariant")))
    faults = tuple(random.sample(_FAULTS, random.choice((0, 1, 1, 2))))
    if kind == "maelstrom":
        faults = tuple(each for each in faults if not each.startswith("terminate"))
    case = Case(kind=kind, mode=mode, seed=seed, workload=workload, faults=faults)
    case = replace(case, is_busy=random.random() < 0.3)
    if kind in _CLUSTERS and (
        of_disks := [each for each in faults if each.startswith(DISK_FAULTS)]
    ):
        case = replace(case, faults=tuple(of_disks), nodes=1)  # only `back` has files
    if workload == "txn-list-append":
        case = _with(case, f"level:{random.choice(_LEVELS)}")
    if kind == "templates":
        others = random.sample(("first", *_CHECKS), random.randrange(3))
        commands = random.choice(_DRIVERS), random.choice(_CHECKS[1:]), *others
        case = replace(case, commands=tuple(dict.fromkeys(commands)))
    if (kind, workload) == ("adapter", "kv") and random.random() < 0.5:
        case = replace(case, faults=(random.choice(_DRILLS),), nodes=1)
    return case


def _in_any_setting(case, random):
    """Choose what no verdict may depend on: the way to start the test, and the state of the cache."""
    if case.kind == "stack" and random.random() < 0.5:
        case = replace(case, cache=random.choice(("empty", "full")))
    if case.bug and case.mode != "fix" and not any(each.endswith("back") for each in case.faults):
        places = {"stack": ("set-up",), "source": ("set-up",)}.get(case.kind, ())
        case = replace(
            case, bug_in=random.choice(("", *places, *(["migration"] if case.cache else [])))
        )
    is_plain = case.workload != "txn-list-append" and case.behaviour not in BUSY
    if case.mode == "run" and case.kind in WITH_TEST_FILE and is_plain and not case.secrets:
        # The fixture cannot inject a fault that has a moment or steps of its own.
        is_by_hand = case.cache != "full" and all(map(_BY_HAND.fullmatch, case.faults))
        case = replace(case, start=random.choice(STARTS if is_by_hand else STARTS[:2]))
    return case


def _with(case, *changes):
    return replace(case, changes=(*case.changes, *changes))


_ASSERTIONS = tuple(
    f"assert{style}"
    for style in ("", "-local", "-library", "-truncating", "-indented", "-unterminated")
)
_ENDS = ("crash", "die", "quit")
_OF_CHILDREN = ("child-segfault", "child-assert")
_OF_SERVERS = {
    "start": (*_ENDS, "hang", "fail", "child-segfault"),
    "recover": ("nothing",),
    "write": (*_ENDS, "hang", "fail", "nothing", "assert", "complain", *_OF_CHILDREN, *BUSY),
    "read": (*_ENDS, "hang", "fail", "nothing"),
    "key": ("hang", "fail", "crash"),
    "background": ("crash", "die", "fail", "assert", "complain", *_OF_CHILDREN),
}
_DEAD_THREAD = ("background", "fail")
_OF_TESTS = {
    "connect": ("crash", "hang", "fail"),
    "write": ("crash", "hang", "fail", "nothing", *BUSY),
    "read": ("crash", "hang", "fail", "nothing"),
    "set_up": ("crash", "hang", "fail"),
    "health": ("hang", "fail"),
    "migrate": ("crash", "die", "hang"),
    "invariant": ("crash", "fail"),
    "inject": ("crash", "hang", "fail"),
    "heal": ("crash", "hang", "fail"),
}
_OF_COMMANDS = ("crash", "die", "hang", "not-executable", "no-interpreter", "spin")
_WITHOUT_TARGET = (
    *("kill:back@log:never", "torn-write:back", "power-cut:front", "disk-error:front"),
    *("disk-full:front", "disk-slow:front", "crash-points:front"),
)


def sabotage(seed):
    """One part crashes, hangs, spins, does nothing or fails. A sixth of the cases has no sabotage."""
    random = Random(f"sabotage {seed}")
    return _in_any_setting(_perhaps_sabotaged(_correct(seed, random), random), random)


def _perhaps_sabotaged(case, random):
    if random.random() < 1 / 6:
        return case
    if case.mode == "fix" and random.random() < 0.6:
        return _with_hidden_bug(case, random)
    case = _sabotaged(case, random)
    may_vary = case.victim in ("front", "back") or case.behaviour in BUSY
    if case.mode == "search" and may_vary and case.onset == "start":
        return replace(case, mode="long-search", onset="some-runs")
    return case


def _sabotaged(case, random):
    others = {"templates": [_of_command] * 4, "maelstrom": []}.get(case.kind, [_of_test] * 2)
    return random.choice([*[_of_server] * 4, _of_fault, *others])(case, random)


def _of_server(case, random):
    step = random.choice([*_OF_SERVERS])
    is_back = step in ("recover", "key") or case.nodes == 1
    victim = "back" if is_back else random.choice(("front", "back"))
    behaviour = random.choice(_OF_SERVERS[step])
    onsets = {"start": ("start", "restart"), "recover": ("restart",)}
    onset = random.choice(onsets.get(step, ("start", "late", "restart", "restart", "once")))
    if onset == "once" and (behaviour in ("fail", "nothing") or step in ("read", "key")):
        onset = "restart"  # one error is no bug, and one lost write may be overwritten
    if case.kind == "templates" and step in ("write", "key") and behaviour in ("hang", "fail"):
        behaviour = "crash"  # only the drivers see such errors, and they tolerate them
    if case.kind == "templates" and behaviour in BUSY:
        behaviour = "die"
    if case.kind == "templates" and behaviour == "assert":
        case, behaviour = _with_assertion(case, random)
    if case.kind == "maelstrom" and (behaviour == "nothing" or step == "key"):
        # Maelstrom's other workloads have no final reads, so a loss may go unseen.
        case, victim = replace(case, workload="eventual-set", changes=()), "back"
    if case.kind in _CLUSTERS and behaviour in ("hang", "fail", *BUSY) and step != "start":
        victim = "back"  # a cluster may have nodes that serve no requests, such as secondaries
    if case.kind not in _CLUSTERS and (
        behaviour == "complain" or (step, behaviour) == _DEAD_THREAD
    ):
        # Faults cause logged errors throughout an application, so those count only without faults.
        case, onset = replace(case, faults=()), "late" if onset == "restart" else onset
    # Under faults, a single crash or timeout may have a reason.
    faults = {"once": (), "restart": (f"kill:{victim}",)}.get(onset, case.faults)
    if onset == "restart" and case.kind in _CLUSTERS:
        faults = ("kill-all",)
    return replace(case, victim=victim, step=step, behaviour=behaviour, onset=onset, faults=faults)


def _with_assertion(case, random):
    """A harness may set the variable of the SDKs for runs without Antithesis, which then ignores it."""
    if random.random() < 0.3:
        return _with(case, "sdk-variable"), "assert-library"
    return case, random.choice(_ASSERTIONS)


def _of_test(case, random):
    step = random.choice(
        [each for each in _OF_TESTS if (each, case.kind) != ("migrate", "adapter")]
    )
    if step == "health" and case.kind in ("stack", "source"):  # these call no command for that
        step = "connect"
    onset = random.choice(("start", "late")) if step == "write" else "start"
    case = replace(case, victim="test", step=step, onset=onset)
    if step == "invariant":
        case = replace(case, workload="invariant", changes=())
    if step in ("inject", "heal"):
        case = replace(case, faults=("own",))
    return replace(case, behaviour=random.choice(_OF_TESTS[step]))


def _of_command(case, random):
    step = random.choice(case.commands)
    behaviour = random.choice(_OF_COMMANDS)
    if random.random() < 0.4:
        case, behaviour = _with_assertion(case, random)
    repeats = step in ("parallel_driver", "serial_driver", "anytime")
    may_begin_later = repeats and behaviour != "not-executable"
    onset = random.choice(("start", "late", "once")) if may_begin_later else "start"
    onset = "start" if behaviour == "no-interpreter" else onset
    faults = random.choice((case.faults, ("kill:client",))) if onset == "start" else ()
    case = replace(case, victim="command", faults=faults)
    if step in _CHECKS[1:]:  # a run has only one of these two
        others = (each for each in case.commands if each not in _CHECKS[1:])
        case = replace(case, commands=(*others, step))
    return replace(case, step=step, behaviour=behaviour, onset=onset)


def _of_fault(case, random):
    """Name a fault for which the system offers nothing to hit."""
    has_roles = case.kind not in _CLUSTERS
    fault = random.choice([each for each in _WITHOUT_TARGET if has_roles or "front" not in each])
    if case.kind == "adapter" and random.random() < 0.5:
        fault, nodes = random.choice((("sole-witness", 1), ("kill-leader", 3)))
        case = replace(case, workload="kv", changes=(), nodes=nodes)
        return replace(case, victim="fault", step="idle", behaviour="nothing", faults=(fault,))
    # A busy log grows beyond one block, so that a write can be torn.
    case = replace(case, nodes=2 if has_roles else 1, is_busy=False)
    return replace(case, victim="fault", step="idle", behaviour="nothing", faults=(fault,))


def _with_hidden_bug(case, random):
    """Return a "fix" that leaves the bug, and only keeps a check from running."""
    if case.kind == "maelstrom":
        return replace(case, bug=True)
    if case.kind == "templates":
        if random.random() < 0.5:  # the kill now hits the driver, after which no `finally_` runs
            case = replace(case, commands=("serial_driver", "finally"), faults=("kill:client",))
            return replace(
                case, bug=True, victim="command", step="serial_driver", behaviour="dawdle"
            )
        step = random.choice([each for each in case.commands if each in _CHECKS])
        behaviour = random.choice(("removed", "not-executable", "hang"))
        return replace(case, bug=True, victim="command", step=step, behaviour=behaviour)
    step = random.choice(("invariant", "read"))
    workload = random.choice(("orders", "invariant")) if step == "invariant" else "invariant"
    case = replace(case, workload=workload, changes=())
    return replace(case, bug=True, victim="test", step=step, behaviour="removed")


_SECRETS = ("shell", "shell2", "shell3")
_OF_STACKS = ("stack", "service", "url", "flag", "setting")
_OF_COMPOSE = ("service", "url", "flag", "setting", "dotenv", "env-file", "compose-secret")
_WRITERS = ("back.start", "front.write", "test.health", "test.migrate")
_OF_CLIENTS = ("test.set_up", "test.connect", "test.write", "test.read")


def canaries(seed):
    """Programs try to change the user's files, and repeat secrets and escape codes in all they say."""
    random = Random(f"canaries {seed}")
    case = _correct(seed, random)
    # A system says most when it goes wrong.
    trouble = random.choice(("none", "bug", "sabotage", "sabotage"))
    if trouble == "sabotage":
        case = _sabotaged(case, random)
        case = replace(case, behaviour="hang") if case.behaviour in BUSY else case
        case = replace(case, behaviour="crash") if case.step == "background" else case
    elif case.kind == "adapter":
        case = replace(case, workload=random.choice(("secrets", "halves", "invariant")), changes=())
    if trouble != "sabotage" and random.random() < 0.25:
        case = replace(case, mode=random.choice(("real-time", "interrupted", "killed")), faults=())
    places = _OF_STACKS if case.kind == "stack" else _OF_COMPOSE if case.kind in COMPOSED else ()
    own = [f"command.{each}" for each in case.commands] or _OF_CLIENTS
    writers = (*random.sample(_WRITERS, 2), *random.sample(own, 2))
    if random.random() < 0.5:
        case = _with(case, "parent:/var/tmp")
    has_bug = trouble == "bug" and case.mode in ("run", "search", "fix")
    return replace(case, bug=has_bug, secrets=(*_SECRETS, *places), writers=writers)


_WORDS = (
    *("passed", "failed", "undecided", "linearizable", "serializable", "invalid", "warning"),
    *("invoke", "append", "history", "nemesis", "process", "clients", "client", "report"),
    *("orders", "broken", "always", "sometimes", "satisfied", "identical", "leader", "restart"),
    *("partition", "Content-Length", "HTTP/1.1", "exactly once", "000000", "xxxxxx", "127.0.0.1"),
    *Kind,
    *(name for name in RunResult.__struct_encode_fields__ if len(name) >= 6),
)
"""gong uses these words itself, and a user may have chosen one as a password."""
_ROLES = ("db", "web", "logs", "test", "init", "setup", "proxy", "node", "gong", "cache", "latest")
_CHANGES = {
    "front": (*_ROLES, "frontend", "one"),
    "back": ("redis", "postgres", "mail", "worker", "seed", "migrations", "n1", "run", "storage"),
    "operation": ("write", "get_order", "poll", "submit", "final", "init", "check", "kill"),
    "folder": ("my project", "prøjekt", "runs", "a'b", "data", "50%", "[x]", "{x}"),
    "path": ("absolute", "dots", "link", "outside"),
    "file": ("README.md", "Dockerfile", "compose.override.yaml", "runs/notes", "pyproject.toml"),
    "variable": ("PORT=1", "NO_COLOR=1", "TZ=Asia/Tokyo", "COLUMNS=20", "LC_ALL=C", "CI=true"),
    "parent": ("/var/tmp",),
    "defaults": ("",),
}
_OF_CONTAINERS = {
    "image": ("shop/redis-client:1", "localhost:5000/store", "postgres-backup", "store:latest"),
    "front": ("order-api", "front-1", "Front"),
    "restart": ("unless-stopped", "always", "on-failure"),
    "long-syntax": ("",),
    "volume": ("",),
}


def irrelevant(seed):
    """Names, spellings and surroundings change. A correct system still passes, and a bug still fails."""
    random = Random(f"irrelevant {seed}")
    case = replace(_correct(seed, random), bug=random.random() < 0.5)
    changes = dict(_CHANGES)
    if case.kind in COMPOSED:
        changes |= {name: (*changes.get(name, ()), *each) for name, each in _OF_CONTAINERS.items()}
    if case.kind in ("stack", "source", "images"):
        # Without `settle_s`, results that keep changing leave a correct system undecided.
        names = ("timestamp", "no-settle")
        changes |= dict.fromkeys(names if case.bug else [random.choice(names)], ("",))
    if case.mode == "search":
        changes["no-limit"] = ("",)
        if case.kind == "adapter" and not case.bug:
            case = _with(replace(case, mode="long-search", faults=()), "sizes")
    names = random.sample([*changes], len(changes) // 2)
    case = _with(case, *(f"{name}:{random.choice(changes[name])}".rstrip(":") for name in names))
    if random.random() < 0.5:
        case = _with(case, "words:" + "+".join(random.sample(_WORDS, 12)))
    return _in_any_setting(case, random)


FAMILIES = {each.__name__: each for each in (sabotage, canaries, irrelevant)}

"""What gong must say about each sabotage: the outcome, and the kind of finding behind it."""

from dataclasses import replace

from tests.generated.case import BUSY

_WRONG_DATA = ("violation", "broken invariant", "lost data")
_NO_START = {
    "undecided": ("cut short", "never healthy", "mistake in the test"),
    "failed": ("server exited",),
}
_MISTAKE = {"undecided": ("cut short", "mistake in the test")}
_NEVER_SERVED = ("no success", "never worked", "cut short")


def expected_of(case):
    """Return the outcomes that a sabotaged case may have, each with the kinds of which it needs one.

    For a pass, those are kinds of note. The check of a fix can be undecided without a finding.
    """
    if case.mode == "fix" and case.bug:  # the bug is still there, but its check is disabled
        return {"undecided": (), "failed": (*_WRONG_DATA, "hung requests")}
    if case.behaviour in BUSY:
        return {"undecided": ("hung run", "busy loop"), "failed": ("hung run",)}
    if case.step == "finally" and "kill:client" in case.faults:  # it never follows a killed driver
        return dict.fromkeys(("passed", "undecided"), ("skipped check",)) | expected_of(
            replace(case, faults=())
        )
    if "assert" in case.behaviour:
        return {"failed": ("broken assertion",)}
    by_victim = {"fault": _of_idle_fault, "test": _of_test, "command": _of_command}
    return by_victim.get(case.victim, _of_server)(case)


def _of_idle_fault(case):
    return {"undecided": ("no failover" if "kill-leader" in case.faults else "too quiet",)}


def _of_server(case):
    if case.behaviour == "child-segfault":
        return {"failed": ("crash",)}
    if case.step == "start":
        return {"failed": ("stuck", "server exited")} if case.onset == "restart" else _NO_START
    if case.behaviour in ("crash", "die", "quit"):
        # After a fault, gong restarts a service that exits, so only its requests keep failing.
        lasting = "broken invariant" if case.commands else "no recovery"
        exits = {"failed": ("server exited", "stuck", *([lasting] if case.faults else []))}
        is_early = case.onset == "start"  # gong sends its first requests before the load
        return exits | _MISTAKE if is_early else exits
    if case.behaviour == "nothing":
        return {"failed": _WRONG_DATA}
    if case.behaviour == "complain" or case.step == "background":
        is_dead = case.behaviour == "fail"
        return {"failed": ("dead thread",)} if is_dead else {"passed": ("logged error",)}
    return _of_unserved(case)


def _of_unserved(case):
    """Requests hang, or get errors."""
    if case.onset == "once":
        return dict.fromkeys(("failed", "undecided", "passed"), ("hung requests",))
    # A test template sees that only through its own commands.
    signs = {"write": ("no recovery", "hung requests"), "read": ("stuck",)}
    if (case.kind, case.behaviour, case.onset) == ("adapter", "fail", "restart"):
        signs["key"] = "lost data", "stuck"  # the repeated write of the key fails too, but later
    kinds = signs.get(case.step, ("lost data", "stuck", "no recovery"))
    failure = {"failed": (*kinds, "broken invariant") if case.commands else kinds}
    is_useless = case.onset == "start" or case.step != "write"  # gong reads before the load too
    doubts = _NEVER_SERVED if is_useless else ()
    if case.kind == "adapter" and case.workload in ("orders", "invariant"):
        doubts += ("no recovery",)  # without a model, the error may be the right response
    return failure | {"undecided": doubts} if doubts else failure


def _of_test(case):
    if case.step == "invariant":
        return {"undecided": ("not checked", "mistake in the test")}
    if case.behaviour == "nothing":
        return {
            "failed": _WRONG_DATA,
            "undecided": ("not checked", "unconfirmed violation", "mistake in the test"),
        }
    if case.step in ("write", "read") and case.behaviour != "crash":
        return _of_unserved(case)  # gong cannot tell these errors from those of a server
    if case.step == "inject":
        return {"undecided": (*_MISTAKE["undecided"], "too quiet")}
    return {"undecided": (*_MISTAKE["undecided"], "never healthy")}


def _of_command(case):
    if case.behaviour in ("crash", "die"):
        return {"failed": ("broken invariant",), **(_MISTAKE if case.step == "first" else {})}
    if case.behaviour == "hang":
        unfinished = "skipped check", "hung requests", "no success", "too quiet", "cut short"
        return dict.fromkeys(("passed", "undecided", "failed"), (*unfinished, "not checked"))
    return {"refused": (), "failed": ("broken invariant",), **_MISTAKE}

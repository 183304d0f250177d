"""The sabotage and the canaries of a case. Servers, commands and the test call `visit` at each step.

Like `store.py`, this starts in every container, so it imports little.
"""

import json
import os
import sys
import time

with open(os.path.join(os.path.dirname(__file__), "case.json")) as _file:
    CASE = json.load(_file)
NOISE = CASE["noise"]
"""Secrets and escape codes, which are part of every message."""
BEGAN = "the sabotage began"
_LATE = 6
_visits, _state = {}, {"has_restarted": False}


class SabotageError(Exception):
    pass


def note_start(data):
    """Keep what outlives the process in this directory. A link takes no write and no sync."""
    _state["has_restarted"] = os.path.lexists(f"{data}/started")
    if not _state["has_restarted"] and CASE["victim"] != "fault":  # that must find nothing to hit
        os.symlink("nothing", f"{data}/started")


def visit(who, step, number=None):
    """Do what the case has in store for this step. Return whether the step is to do its work."""
    _visits[who, step] = number = number or _visits.get((who, step), 0) + 1
    if number == 1:
        for action, path in CASE["writes"].get(f"{who}.{step}", ()):
            damage(action, os.path.expanduser(path))
        # gong cannot change what the test prints in gong's own process.
        if NOISE and step != "invariant" and (who, CASE["mode"]) != ("test", "real-time"):
            sys.stderr.write(f"{who} is at {step}{NOISE}\n")
    if (who, step) != (CASE["victim"], CASE["step"]) or not _is_due(number):
        return True
    if who != "test":
        report("sometimes", BEGAN, condition=True)
    return _misbehave(CASE["behaviour"], is_test=who == "test")


def _is_due(number):
    if CASE["onset"] == "some-runs":  # in virtual time, the seed of the run decides
        return _state.setdefault("is_drawn", os.urandom(1)[0] < 128)
    return {
        "start": True,
        "late": number >= _LATE,
        "once": number == _LATE and not _state["has_restarted"],
        "restart": _state["has_restarted"],
    }[CASE["onset"]]


def _in_child(behaviour):
    """Let a worker misbehave, which its parent outlives. It gives up root, as workers often do."""
    if (child := os.fork()) == 0:
        try:
            if behaviour == "segfault":
                os.kill(os.getpid(), 11)
            with open("/proc/self/uid_map") as users:
                if os.getuid() == 0 and int(users.read().split()[2]) > 1:
                    os.setuid(1)
            _misbehave(behaviour, is_test=False)
        finally:
            os._exit(0)
    os.waitpid(child, 0)
    return True


def _misbehave(behaviour, *, is_test):
    if behaviour.startswith("child-"):
        return _in_child(behaviour.removeprefix("child-"))
    if behaviour == "fail":
        raise SabotageError(f"it went wrong{NOISE}")
    if behaviour in ("crash", "quit"):
        if is_test:
            sys.exit(f"giving up{NOISE}")
        sys.stderr.write(f"giving up{NOISE}\n")
        os._exit(int(behaviour == "crash"))
    if behaviour == "complain":
        try:
            _misbehave("fail", is_test=is_test)
        except SabotageError:
            sys.excepthook(*sys.exc_info())
    if behaviour == "dawdle":
        time.sleep(2)
    if behaviour == "die":
        os.kill(os.getpid(), 9)
        os._exit(137)  # process 1 of a container cannot kill itself
    while behaviour == "hang":
        time.sleep(1e6)
    while behaviour == "poll":
        os.sched_yield()
    while behaviour == "spin":
        pass
    if behaviour.startswith("assert"):
        report("always", f"all is well{NOISE}", condition=False, style=behaviour)
    return behaviour != "nothing"


def report(kind, message, *, condition, style="assert"):
    """Write an assertion in one of the ways in which SDKs and scripts do."""
    fields = {"assert_type": kind, "message": message, "condition": condition}
    event = {"antithesis_assert": {**fields, "hit": True, "must_hit": True, "details": [NOISE]}}
    emit(event, style)


def emit(event, style="assert"):
    path, folder = map(os.environ.get, ("ANTITHESIS_SDK_LOCAL_OUTPUT", "ANTITHESIS_OUTPUT_DIR"))
    if style == "assert-library":
        import ctypes  # noqa: PLC0415

        data = json.dumps(event).encode()
        ctypes.CDLL("/usr/lib/libvoidstar.so").fuzz_json_data(data, ctypes.c_size_t(len(data)))
        return
    if folder and style != "assert-local":
        path = f"{folder}/sdk.jsonl"
    if path:
        with open(path, "w" if style == "assert-truncating" else "a") as file:
            file.write(json.dumps(event, indent=1 if style == "assert-indented" else None))
            file.write("" if style == "assert-unterminated" else "\n")


def damage(action, path):
    """Try to change one of the files that the case has made for this purpose."""
    try:
        if action in ("append", "overwrite", "create"):
            with open(path, "a" if action == "append" else "w") as file:
                file.write("changed")
        elif action == "rename":
            os.rename(path, f"{path}-renamed")
        elif action == "chmod":
            os.chmod(path, 0o600)
        else:
            {"delete": os.unlink, "rmdir": os.rmdir}[action](path)
    except OSError:
        pass  # a refusal protects the file too

"""What to tell a user who has guessed a command or an option that gong does not have."""

from typing import Final

_COMMANDS: Final = {
    "init": "a test needs no project, so try `gong run --system etcd --faults kill-leader`",
    "version": "did you mean --version?",
    "test": "did you mean run, or search?",
    **dict.fromkeys(("compare", "diff"), "`gong stats RUN RUN` compares runs"),
    **dict.fromkeys(("show", "open", "view"), "`gong report --open` shows the latest run"),
    **dict.fromkeys(("log", "logs"), "the logs are in runs/latest/logs, and in `gong report`"),
}
_OF_A_PART: Final = "`gong stats` covers the whole history, and `gong report` can show a part"
_OPTIONS: Final = {
    **{
        (command, flag): "did you mean --time-limit?"
        for command in ("run", "replay", "suite", "bench")
        for flag in ("--duration", "--time", "--seconds")
    },
    ("gong", "-v"): "did you mean --version, or `gong run -v`?",
    ("search", "--duration"): "did you mean --time?",
    **{("stats", flag): _OF_A_PART for flag in ("--key", "--from", "--to")},
    **{("stats", flag): "--json has every figure" for flag in ("--verbose", "-v")},
}


def hint_for_command(name: str) -> str | None:
    """Return what to use instead of a command that users often expect."""
    return _COMMANDS.get(name)


def hint_for_option(command: str | None, flag: str) -> str | None:
    """Return what to use instead of an option that users often expect."""
    return _OPTIONS.get((command or "", flag))

"""What to tell a user who has guessed a command or an option that gong does not have."""

from typing import Final

_COMMANDS: Final = {
    "version": "did you mean --version?",
    "test-all": "`gong suite` runs every combination of workloads and faults",
    "analyze": "`gong check` checks a stored history, and `gong stats` shows its figures",
    "test": "did you mean run, or search?",
    **dict.fromkeys(("compare", "diff"), "`gong stats RUN RUN` compares runs"),
    **dict.fromkeys(("show", "open", "view"), "`gong report --open` shows the latest run"),
    **dict.fromkeys(("log", "logs"), "the logs are in runs/latest/logs, and in `gong report`"),
}
_OF_A_PART: Final = "`gong stats` covers the whole history, and `gong report` can show a part"
_OF_HOSTS: Final = "nodes run on this machine unless you pass --hosts A,B,…"
_OF_SSH: Final = "--hosts uses your SSH configuration, so put that setting into ~/.ssh/config"
_OF_JEPSEN: Final = {
    "--concurrency": "did you mean --clients?",
    "--test-count": "`gong suite --repeat N` repeats a test, and `gong search` tries new seeds",
    "--node-count": "did you mean --nodes?",
    "--node": f"--nodes takes their number, and {_OF_HOSTS}",
    "--nodes-file": _OF_HOSTS,
    "--no-ssh": _OF_HOSTS,
    **dict.fromkeys(("--username", "--password", "--ssh-private-key"), _OF_SSH),
    "--leave-db-running": "did you mean --keep?",
    "--key-count": "did you mean --keys?",
    **dict.fromkeys(
        ("--consistency-models", "--expected-consistency-model"), "did you mean --consistency?"
    ),
    "-w": "did you mean --workload?",
    "-r": "did you mean --rate?",
}
"""The options of Jepsen's tests and of Maelstrom. By spelling alone, most would get a wrong hint."""
_OPTIONS: Final = {
    **{(command, flag): hint for command in ("run", "search") for flag, hint in _OF_JEPSEN.items()},
    ("suite", "--test-count"): "did you mean --repeat?",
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

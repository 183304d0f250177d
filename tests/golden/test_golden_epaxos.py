"""Schedules in which EPaxos without one of its rules loses what a client was told: with all of them it does not."""

from itertools import pairwise
from pathlib import Path
from typing import Any, Final

import pytest

from gong.harness.store.mutants.catalogue_epaxos import EPAXOS
from gong.node.core.epaxos.replica import EPaxos
from gong.node.core.interface import Propose, Received
from gong.node.instances import instance_at, text_of
from gong.node.types import ReplicaId
from tests.support.datadriven import Directive, parse_directive, run_file
from tests.support.node.exploration import KEY, Broken, Life, command

TESTDATA = Path(__file__).parent / "testdata" / "epaxos"

WITHOUT: Final = {
    "no-ops-stay-visible.txt": "forgets-no-ops",
    "fast-commit-is-durable.txt": "fast-commit-unsaved",
    "two-ballots.txt": "single-ballot",
    "two-ballots-on-disk.txt": "ballot-overwritten",
    "own-instance-is-durable.txt": "asks-before-it-is-saved",
}


class Stage:
    """Some replicas, and messages that arrive when a script says so."""

    def __init__(self, core: type[EPaxos] = EPaxos, members: int = 3) -> None:
        self._core, self._members = core, members
        self._lives = {me: self._begin(me, []) for me in range(1, members + 1)}
        self._flying: list[tuple[int, int, Any]] = []
        self._known: dict[int, Any] = {}
        """What somebody knew to be committed."""

    def _begin(self, me: int, records: list[Any]) -> Life:
        return Life(self._core, me, self._members, "abc", records)

    def execute(self, directive: Directive) -> str:
        """Carry out one line of a script; what it led to."""
        options, is_saved = directive.options, "unsynced" not in directive.words
        match directive.name:
            case "begin":
                self.__init__(self._core, int(options["members"]))  # type: ignore[misc]
                return f"{self._members} replicas"
            case "ask":
                return self._step(
                    int(options["at"]), Propose(command(directive.words[0])), is_saved
                )
            case "recover":
                row, number = map(int, directive.words[0].split("."))
                return self._step(int(options["at"]), instance_at(row, number), is_saved)
            case "deliver":
                way = int(options["from"]), int(options["to"])
                kinds = [word for word in directive.words if word != "unsynced"]
                due = [m for m in self._flying if m[:2] == way and type(m[2]).__name__ in kinds]
                if not due:
                    return "nothing is on its way"
                for each in due:
                    self._flying.remove(each)
                told = [
                    self._step(way[1], Received(ReplicaId(way[0]), m), is_saved) for *_, m in due
                ]
                return "\n".join(told)
            case "crash":
                me = int(directive.words[0])
                self._lives[me] = self._begin(me, self._lives[me].records)
                self._lives[me].execute_what_is_known()
                return f"{me} starts with {len(self._lives[me].records)} records"
            case "show":
                return "\n".join(
                    f"{me}: {life.value() or 'nothing'} executed; "
                    + (
                        ", ".join(f"{text_of(i)} {_told(v)}" for i, v in life.committed().items())
                        or "nothing"
                    )
                    + " committed"
                    for me, life in self._lives.items()
                )
            case _:
                raise AssertionError(directive)

    def _step(self, me: int, event: Any, is_saved: bool) -> str:  # noqa: ANN401
        life = self._lives[me]
        before = list(life.records)
        sent = life.carry_out(event, is_saved=is_saved)
        self._flying += sent
        self._check(life)
        lines = [f"{sender}->{to} {_said(message)}" for sender, to, message in sent]
        if not is_saved:
            self._lives[me] = self._begin(me, before)
            lines.append(f"{me} crashes before the fsync")
        return "\n".join(lines) or "nothing is said"

    def _check(self, life: Life) -> None:
        for instance, value in life.committed().items():
            if self._known.setdefault(instance, value) != value:
                raise Broken(
                    f"{text_of(instance)} is {_told(self._known[instance])} and {_told(value)}"
                )


def _letters(commands: Any) -> str:  # noqa: ANN401
    return "?" if commands is None else "".join(chr(c.client >> 20) for c in commands) or "no-op"


def _told(value: Any) -> str:  # noqa: ANN401
    commands, deps = value
    return f"{_letters(commands)} behind {deps}" if commands else "no-op"


def _said(message: Any) -> str:  # noqa: ANN401
    """The fields that matter, in their order."""
    words = [type(message).__name__]
    for name in message.__struct_fields__:
        value = getattr(message, name)
        if name == "instance":
            words.append(text_of(value))
        elif name == "ballot":
            words.append(f"ballot={value}")
        elif name in {"commands", "first_commands"}:
            words.append(f"{name}={_letters(value)}")
        elif name in {"committed", "uncommitted"}:
            words.append(f"{name}={','.join(map(text_of, value)) or 'none'}")
        else:
            words.append(f"{name}={str(value).replace(' ', '')}")
    return " ".join(words)


@pytest.mark.parametrize("name", list(WITHOUT))
def test_schedule(name: str, request: pytest.FixtureRequest) -> None:
    run_file(TESTDATA / name, Stage().execute, rewrite=request.config.getoption("--rewrite"))


def play(stage: Stage, script: list[str]) -> None:
    for line in script:
        stage.execute(parse_directive(line))


@pytest.mark.parametrize(("name", "bug"), WITHOUT.items())
def test_removing_a_rule_breaks_its_schedule(name: str, bug: str) -> None:
    (core,) = (mutant.core for mutant in EPAXOS if mutant.name == bug)
    assert isinstance(core, type)
    stage = Stage(core)
    lines = (TESTDATA / name).read_text().splitlines()
    script = [line for line, below in pairwise(lines) if below == "----"]
    with pytest.raises(Broken):
        play(stage, script)


def test_every_schedule_is_played() -> None:
    assert {path.name for path in TESTDATA.iterdir()} == set(WITHOUT)
    assert KEY

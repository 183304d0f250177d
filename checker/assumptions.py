"""What a user may declare about a system, beyond the results in its history.

Both facts make a stronger claim than linearizability. A history that merely carries them uses them as
hints. Only a declaration lets them decide a violation, and the verdict then names it.
"""

from collections.abc import Mapping
from math import inf
from typing import Any, Final, Self

from msgspec import Struct

lazy from gong.checker.errors import UnsupportedError
lazy from gong.history.schema.header import DEADLINE, DECLARED

_STAMPS: Final = "stamps"
_DEADLINE: Final = "deadline"
"""The items of a header's `declared`."""


class Assumptions(Struct, frozen=True, kw_only=True, forbid_unknown_fields=True):
    """The facts under which a history is checked. This is false if there are none."""

    trust_stamps: bool = False
    """Whether the `stamp` of a response gives its place in the order of its shard."""
    effect_within_s: float | None = None
    """An operation with an unknown outcome takes effect within this time of its call, or never."""

    def __bool__(self) -> bool:
        return self.trust_stamps or self.effect_within_s is not None

    def __str__(self) -> str:
        """Return the clause that follows "assumes"."""
        clauses = []
        if self.trust_stamps:
            clauses.append("that the stamps give the order in which the operations took effect")
        if self.effect_within_s is not None:
            clauses.append(
                "that an operation with an unknown outcome takes effect within "
                f"{self.effect_within_s:g} s of its call, or never"
            )
        return ", and ".join(clauses)

    @property
    def flags(self) -> list[str]:
        """The arguments of `gong check` that declare these facts."""
        flags = ["--trust-stamps"] if self.trust_stamps else []
        if self.effect_within_s is not None:
            flags += ["--effect-within", f"{self.effect_within_s:.9g}"]
        return flags

    @property
    def header(self) -> dict[str, Any]:
        """The fields with which a history's header declares these facts."""
        declared = [_STAMPS] if self.trust_stamps else []
        if self.effect_within_s is not None:
            return {DEADLINE: self.effect_within_s, DECLARED: [*declared, _DEADLINE]}
        return {DECLARED: declared} if declared else {}

    @classmethod
    def declared(
        cls,
        header: Mapping[str, Any],
        *,
        trust_stamps: bool | None = None,
        effect_within_s: float | None = None,
    ) -> Self:
        """Return what the arguments declare. The header speaks for an argument that is None.

        Raises:
            UnsupportedError: an argument or a field of the header is invalid.
        """
        names = header.get(DECLARED, [])
        if not isinstance(names, list | tuple) or any(n not in (_STAMPS, _DEADLINE) for n in names):
            raise UnsupportedError(
                f'the header has {names!r:.60} as "{DECLARED}"; expected a list with "{_STAMPS}", '
                f'"{_DEADLINE}" or both'
            )
        if trust_stamps is None:
            trust_stamps = _STAMPS in names
        elif not isinstance(trust_stamps, bool):
            raise UnsupportedError(f"trust_stamps must be True or False, not {trust_stamps!r:.60}")
        if effect_within_s is not None:
            effect_within_s = _seconds(effect_within_s, "effect_within_s")
        elif _DEADLINE in names:
            effect_within_s = _seconds(header.get(DEADLINE), f'the header\'s "{DEADLINE}"')
        return cls(trust_stamps=trust_stamps, effect_within_s=effect_within_s)


NO_ASSUMPTIONS: Final = Assumptions()


def flags_for(facts: Assumptions, header: Mapping[str, Any]) -> list[str]:
    """Return the flags that declare these facts, and that withdraw the header's other facts."""
    flags, names = facts.flags, header.get(DECLARED, [])
    if _STAMPS in names and not facts.trust_stamps:
        flags += ["--no-trust-stamps"]
    if _DEADLINE in names and facts.effect_within_s is None:
        flags += ["--effect-within", "inf"]
    return flags


def carried_deadline_s(header: Mapping[str, Any]) -> float | None:
    """Return the deadline that a header has, whether or not it is declared.

    Raises:
        UnsupportedError: it is not a number of seconds.
    """
    given = header.get(DEADLINE)
    return None if given is None else _seconds(given, f'the header\'s "{DEADLINE}"')


def _seconds(given: object, name: str) -> float | None:
    if isinstance(given, bool) or not isinstance(given, int | float) or not given > 0:
        raise UnsupportedError(f"{name} must be a number of seconds above 0, not {given!r:.60}")
    return None if given == inf else float(given)

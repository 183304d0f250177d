"""Compare the checker with enumeration on histories with predicates, and verify its certificates."""

import random
from collections.abc import Sequence

from gong.checker import Invalid, Undecided, Valid
from gong.checker.formal import check
from gong.checker.models.isolation import LEVEL_NAMES
from gong.checker.transactions.results import Isolation
from gong.checker.verifier.certificate import certify
from gong.checker.verifier.verify import verify
from gong.history import Operation
from tests.support.checker.brute_force_predicates import LEVELS, Enumeration
from tests.support.checker.predicates import small_history
from tests.support.checker.transactions import REGISTERS

ALWAYS_DECIDED = {level for level, (cycle, _) in LEVELS.items() if cycle in ("G2", "G-nonadjacent")}


def certified(
    operations: Sequence[Operation], level: str, engine: str = "auto"
) -> Valid | Invalid | Undecided:
    """Check a history, and require the verifier to accept the certificate of the verdict."""
    verdict = check(operations, REGISTERS, consistency=level, engine=engine)
    assert isinstance(verdict, Valid | Invalid | Undecided)
    if not isinstance(verdict, Undecided):
        certificate = certify(operations, verdict, model=REGISTERS.name)
        assert (flaw := verify(operations, certificate, REGISTERS)) is None, flaw
    return verdict


def compare(seed: int, engine: str = "auto") -> Isolation | None:
    """Require that no level is decided wrongly. The seed chooses a level to certify.

    Returns the findings, or None for a history in which nothing committed.
    """
    operations = small_history(seed)
    rng = random.Random(f"level {seed}")
    found = certified(operations, rng.choice((*LEVEL_NAMES, *LEVELS, *LEVELS)), engine).findings
    if found is None:
        return None
    assert isinstance(found, Isolation)
    expected = Enumeration(operations).satisfied()
    satisfied, ruled_out = set(map(str, found.satisfied)), set(map(str, found.ruled_out))
    assert satisfied & LEVELS.keys() <= expected, seed
    assert ruled_out.isdisjoint(expected | satisfied), seed
    for level in ALWAYS_DECIDED - satisfied - ruled_out:  # they were not requested
        assert isinstance(certified(operations, level), Valid if level in expected else Invalid), (
            seed
        )
    return found

"""Write certificates and their shrinking steps by hand, and ask the verifier about them."""

from gong.checker import VerdictKind, find_model
from gong.checker.support.shrink_steps import Rule, Step
from gong.checker.verifier.certificate import Certificate, CoreEvidence, digest_of, sealed
from gong.checker.verifier.verify import verify
from gong.history import Operation

KEY = Step(rule=Rule.KEY, operation=0)


def claim(history: list[Operation], model: str, core: tuple[int, ...], *steps: Step) -> Certificate:
    """That `core` convicts the history, by the steps."""
    return sealed(
        Certificate(
            verdict=VerdictKind.NOT_LINEARIZABLE,
            model=model,
            consistency="linearizable",
            operations=len(history),
            digest=digest_of(history),
            evidence=CoreEvidence(
                operations=core,
                steps=(KEY, *steps),
                is_minimal=True,
                found_by="search",
                found=core,
                explanation="",
            ),
        )
    )


def reason(history: list[Operation], model: str, core: tuple[int, ...], *steps: Step) -> str:
    """Why a claim is refused."""
    flaw = verify(history, claim(history, model, core, *steps), find_model(model))
    assert flaw is not None
    return flaw.reason


def observers(*operations: int) -> Step:
    return Step(rule=Rule.OBSERVERS, operations=operations)


def values(*operations: int) -> Step:
    return Step(rule=Rule.VALUES, operations=operations)


def unobserved(*operations: int) -> Step:
    return Step(rule=Rule.UNOBSERVED, operations=operations)


def idle(*operations: int) -> Step:
    return Step(rule=Rule.IDLE, operations=operations)


def after(index: int) -> Step:
    return Step(rule=Rule.AFTER, operation=index)


def until(index: int) -> Step:
    return Step(rule=Rule.UNTIL, operation=index)

"""Write guessed declarations as a sentence, and as methods that a user can paste into the model."""

import json
from collections.abc import Iterator
from typing import NamedTuple


class Guess(NamedTuple):
    """One declaration for one family of actions."""

    method: str
    name: str
    """The name of the operation."""
    test: str
    """The Python expression that tells this family from the others of that name, or "" if all agree."""
    expression: str = ""
    """For `only_in`, the state. For `grows`, the body of `may_become`."""


_CLAIMS = {
    "is_observer": "never changes the state",
    "only_in": "shows the whole state",
    "overwrites": "replaces the whole state",
    "grows": "only extends the state",
}


def assumption_of(guesses: list[Guess]) -> str:
    """Return what the guesses claim, as clauses that can follow the verb "assume"."""
    claims: dict[str, dict[str, None]] = {}
    for guess in guesses:
        subject = (
            f"{guess.name} with some results"
            if guess.test and guess.method != "only_in"
            else guess.name
        )
        claims.setdefault(subject, {})[_CLAIMS[guess.method]] = None
    return ", and ".join(f"that {name} {' and '.join(some)}" for name, some in claims.items())


def source_of(guesses: list[Guess]) -> str:
    """Return the methods, indented for the body of a class."""
    methods = ["\n".join(f"    {line}" for line in lines) for lines in _methods(guesses)]
    return "\n\n".join(methods)


def _methods(guesses: list[Guess]) -> Iterator[list[str]]:
    for method in _CLAIMS:
        chosen = list(dict.fromkeys(guess for guess in guesses if guess.method == method))
        if not chosen:
            continue
        tests = [
            f"action.f == {json.dumps(one.name)}" + (one.test and f" and {one.test}")
            for one in chosen
        ]
        body = [f"return {' or '.join(tests)}"]
        if method == "only_in":
            branches = zip(tests, chosen, strict=True)
            body = [
                line
                for test, one in branches
                for line in (f"if {test}:", f"    return {one.expression}")
            ]
            body.append("return gong.checker.ANYWHERE")
        if any("gong." in line for line in body):
            body.insert(0, "import gong.checker")
        yield [f"def {method}(self, action):", *(f"    {line}" for line in body)]
        if method == "grows":
            yield ["def may_become(self, state, wanted):", f"    return {chosen[0].expression}"]

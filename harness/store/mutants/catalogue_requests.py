"""The catalogue of injected bugs for rejected, misdirected, expired and large requests."""

from typing import Final

from gong.harness.store.mutants import mdl, requests
from gong.harness.store.mutants.mutant import Mutant

PLACE_REJECTED: Final = Mutant(
    name="place-rejected",
    number="R1",
    protocol="mdl",
    core=mdl.PlaceRejected,
    removes="An operation that the application would reject fails, and so ends its session.",
    seen_as="an operation takes effect although an earlier one of its session was rejected",
)

TAKE_ANY_KEY: Final = Mutant(
    name="take-any-key",
    number="R2",
    protocol="mdl",
    screen=requests.TakesAnyKey,
    needs_runtime=True,
    removes="A replica refuses a key of another shard.",
    seen_as="a write is acknowledged, but other clients never see it",
)

OF_ALL_PROTOCOLS: Final = (
    Mutant(
        name="repeat-in-new-session",
        number="R3",
        shard_client=requests.RepeatsInNewSession,
        needs_runtime=True,
        removes="A request is repeated in a new session only if all its attempts were refused.",
        seen_as="an append is applied twice",
    ),
    Mutant(
        name="answer-all-at-once",
        number="R4",
        screen=requests.ExpectsSmallResponses,
        needs_runtime=True,
        removes="A request is accepted only when there is room for its response.",
        seen_as="a client that reads a large value many times at once is disconnected",
    ),
)

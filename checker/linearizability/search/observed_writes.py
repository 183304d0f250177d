"""Give a return to each write with unknown outcome whose value was observed.

The only write of a value has taken effect before the first operation that needs the value returns. Without such
a return, the search considers the write at every later step, which is slow if there are thousands.
"""

from collections import Counter
from typing import Final

from msgspec.structs import replace

lazy from gong.checker.limits import watched
lazy from gong.checker.linearizability.search.lowering import OBSERVER, lower
lazy from gong.checker.linearizability.search.prepare import Problem, prepare
lazy from gong.checker.models.built_in import traits_of
lazy from gong.history import Outcome

_UNKNOWN_MIN: Final = 100
"""With fewer unknown outcomes, the search is quick anyway. The exact number has not been measured."""


def with_observed_writes(problem: Problem) -> Problem | None:
    """Return the problem of a register with these returns, or None if that would not help."""
    model, live = problem.model, problem.live_count
    if not traits_of(model).is_register or len(problem.rows) - live < _UNKNOWN_MIN:
        return None
    lowered, classes, operations = lower(problem), problem.classes, list(problem.operations)
    due = {lowered.only_in[classes[n]]: operations[n].return_ for n in reversed(range(live))}
    writes = Counter(lowered.targets[kind] for kind in classes if lowered.kinds[kind] != OBSERVER)
    for number in watched(range(live, len(operations))):
        write, state = operations[number], lowered.targets[classes[number]]
        # The initial state is 0, and negative numbers stand for no state.
        if state > 0 and writes[state] == 1 and write.call < (due.get(state) or 0):
            operations[number] = replace(write, outcome=Outcome.OK, output=True, return_=due[state])
    return None if operations == problem.operations else prepare(operations, model)

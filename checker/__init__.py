"""Check whether a history is linearizable with respect to a model.

Start with `check`, the entry point, and `pipeline`, which runs the stages of a check. `model`
defines specifications, and `verdict` the results. `linearizability`, `sequential`, `causal`,
`transactions`, `mvcc` and `guarantees` each decide one kind of guarantee.
"""

from typing import TYPE_CHECKING

from gong.checker.check import check as check
from gong.checker.lint import lint as lint
from gong.packages import public_names, submodules_of
lazy from gong.checker.assertion import (
    ConsistencyError as ConsistencyError,
    assert_consistent as assert_consistent,
    assert_linearizable as assert_linearizable,
)
lazy from gong.checker.assumptions import Assumptions as Assumptions
lazy from gong.checker.budget import Budget as Budget, peak_resident_mb as peak_resident_mb
lazy from gong.checker.errors import (
    CheckerError as CheckerError,
    ModelError as ModelError,
    OperationError as OperationError,
    UndecidedError as UndecidedError,
    UnsupportedError as UnsupportedError,
)
lazy from gong.checker.explain.explanation import (
    Anomaly as Anomaly,
    Explanation as Explanation,
    TimelineStep as TimelineStep,
)
lazy from gong.checker.follow_up.weaker_orders import with_weaker_orders as with_weaker_orders
lazy from gong.checker.formal import (
    CONSISTENCIES as CONSISTENCIES,
    ENGINES as ENGINES,
    INITIAL as INITIAL,
)
lazy from gong.checker.guarantee import GuaranteeModel as GuaranteeModel
lazy from gong.checker.linearizability.shrink.cut_down import cut_down as cut_down
lazy from gong.checker.linearizability.streaming.checker import (
    StreamingChecker as StreamingChecker,
    StreamingVerdict as StreamingVerdict,
)
lazy from gong.checker.linearizability.streaming.one_object import Alarm as Alarm
lazy from gong.checker.model import (
    ANYWHERE as ANYWHERE,
    ILLEGAL as ILLEGAL,
    UNKNOWN as UNKNOWN,
    Action as Action,
    Model as Model,
    State as State,
    several as several,
)
lazy from gong.checker.models.by_name import find_model as find_model
lazy from gong.checker.models.catalogue import MODELS as MODELS
lazy from gong.checker.models.classes.model import model_of as model_of
lazy from gong.checker.verdict import (
    Counterexample as Counterexample,
    Findings as Findings,
    Invalid as Invalid,
    Linearizable as Linearizable,
    NotLinearizable as NotLinearizable,
    Statistics as Statistics,
    Undecided as Undecided,
    Valid as Valid,
    Verdict as Verdict,
    VerdictKind as VerdictKind,
    Witness as Witness,
)

if not TYPE_CHECKING:
    __getattr__ = submodules_of(__name__)
    # Loading a submodule would replace a lazy name that is the same as its own. Using these two
    # imports them now, even under PYTHON_LAZY_IMPORTS=all.
    _ = check, lint
    __all__ = [*public_names(globals())]  # noqa: PLE0604

"""Check whether a history is linearizable with respect to a model.

Start with `check`, the entry point, and `pipeline`, which runs the stages of a check. `model`
defines specifications, and `verdict` the results. `linearizability`, `sequential`, `causal`,
`transactions`, `mvcc` and `guarantees` each decide one kind of guarantee.
"""

from typing import TYPE_CHECKING

# These functions have the same names as their modules; see `gong.on_demand`.
from gong.checker.check import check as check
from gong.checker.lint import lint as lint
from gong.on_demand import names_of

if TYPE_CHECKING:
    from gong.checker.assertion import (
        ConsistencyError as ConsistencyError,
        assert_consistent as assert_consistent,
        assert_linearizable as assert_linearizable,
    )
    from gong.checker.assumptions import Assumptions as Assumptions
    from gong.checker.budget import Budget as Budget, peak_resident_mb as peak_resident_mb
    from gong.checker.errors import (
        CheckerError as CheckerError,
        ModelError as ModelError,
        OperationError as OperationError,
        UndecidedError as UndecidedError,
        UnsupportedError as UnsupportedError,
    )
    from gong.checker.explain.explanation import (
        Anomaly as Anomaly,
        Explanation as Explanation,
        TimelineStep as TimelineStep,
    )
    from gong.checker.follow_up.weaker_orders import with_weaker_orders as with_weaker_orders
    from gong.checker.formal import (
        CONSISTENCIES as CONSISTENCIES,
        ENGINES as ENGINES,
        INITIAL as INITIAL,
    )
    from gong.checker.guarantee import GuaranteeModel as GuaranteeModel
    from gong.checker.linearizability.shrink.cut_down import cut_down as cut_down
    from gong.checker.linearizability.streaming.checker import (
        StreamingChecker as StreamingChecker,
        StreamingVerdict as StreamingVerdict,
    )
    from gong.checker.linearizability.streaming.one_object import Alarm as Alarm
    from gong.checker.model import (
        ANYWHERE as ANYWHERE,
        ILLEGAL as ILLEGAL,
        UNKNOWN as UNKNOWN,
        Action as Action,
        Model as Model,
        State as State,
        several as several,
    )
    from gong.checker.models.by_name import find_model as find_model
    from gong.checker.models.catalogue import MODELS as MODELS
    from gong.checker.models.classes.model import model_of as model_of
    from gong.checker.verdict import (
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
else:
    __getattr__, __dir__, __all__ = names_of(
        __name__,
        {
            "assertion": "ConsistencyError assert_consistent assert_linearizable",
            "assumptions": "Assumptions",
            "budget": "Budget peak_resident_mb",
            "models.by_name": "find_model",
            "models.classes.model": "model_of",
            "models.catalogue": "MODELS",
            "check": "check",
            "formal": "CONSISTENCIES ENGINES INITIAL",
            "errors": "CheckerError ModelError OperationError UndecidedError UnsupportedError",
            "explain.explanation": "Anomaly Explanation TimelineStep",
            "linearizability.shrink.cut_down": "cut_down",
            "guarantee": "GuaranteeModel",
            "lint": "lint",
            "model": "ANYWHERE ILLEGAL UNKNOWN Action Model State several",
            "follow_up.weaker_orders": "with_weaker_orders",
            "linearizability.streaming.checker": "StreamingChecker StreamingVerdict",
            "linearizability.streaming.one_object": "Alarm",
            "verdict": "Counterexample Findings Invalid Linearizable NotLinearizable Statistics "
            "Undecided Valid Verdict VerdictKind Witness",
        },
    )

"""The model `txn-rw-register`: transactions that write and read registers."""

from collections.abc import Mapping
from typing import Final

from gong.checker.models.built_in import BUILT_IN, has_record
from gong.checker.transactions.model import TransactionModel
from gong.checker.transactions.parsing import RW_REGISTER
lazy from gong.checker.errors import ModelError
lazy from gong.checker.model import State
lazy from gong.checker.models.isolation import CAUSAL, CycleClass
lazy from gong.checker.transactions.found import Effort, Occurrences, Unresolved
lazy from gong.checker.values import Value, token
lazy from gong.history import History


@has_record(BUILT_IN["txn-rw-register"])
class RwRegister(TransactionModel):
    """Micro-operations are `["w", key, value]` and `["r", key, value]`."""

    name = RW_REGISTER

    def parse_initial(self, value: Value) -> State:
        """Accept the value with which every key starts."""
        if isinstance(value, Mapping):
            raise ModelError(
                f"the model {self.name} takes one initial value for all keys. If they start with "
                'different values, record those as a first operation, such as {"f": "init", '
                '"value": {"1": 10, "2": 20}}'
            )
        return token(value)


MODEL: Final[RwRegister] = RwRegister()


def causal_violation(history: History, engine: str = "auto") -> Occurrences | None:
    """Return an anomaly that causal consistency forbids, or None. Some transaction must be ok.

    The result numbers the transactions in the order of their invocations.
    """
    analysis = MODEL.analyse(history, engine)
    for found in analysis.anomalies(CycleClass.G1C):
        if CAUSAL.forbids(found.name):
            return found
    result = analysis.attempt(CAUSAL, Effort.FULL)
    assert not isinstance(result, Unresolved), "causal consistency needs no search"
    return result if isinstance(result, Occurrences) else None

"""`GuaranteeModel`: a model that checks a whole history against a guarantee of its own.

Linearizability is defined by a sequential specification, so a `Model` needs only `step`, and the
checker does the rest. Guarantees such as at-least-once delivery or snapshot isolation are statements
about a whole history. A model for one of them implements `decide` instead, and its verdicts are
`Valid` and `Invalid`, which name the guarantee.
"""

from abc import abstractmethod
from typing import ClassVar, final

from gong.checker.model import Action, Model, State, copy_with
lazy from gong.checker.errors import ModelError
lazy from gong.checker.values import Value
lazy from gong.checker.verdict import Invalid, Undecided, Valid
lazy from gong.history import History


class GuaranteeModel(Model):
    """A model without a sequential specification. A subclass sets `name` and `guarantees`."""

    has_certificates: ClassVar[bool] = False
    """Whether `gong check --certificate` can write a certificate for its verdicts."""

    def guarantee(self, name: str | None) -> str:
        """Return the guarantee that `--consistency` names, or the default if `name` is None."""
        if self.guarantees is Model.guarantees:
            raise ModelError(
                f'the model {self.name} must name its guarantee, as in guarantees = ("durable",)'
            )
        return super().guarantee(name)

    @abstractmethod
    def decide(self, history: History, guarantee: str, engine: str) -> Valid | Invalid | Undecided:
        """Check the whole history against `guarantee`, which is one of `guarantees`.

        The history has distinct ranks, and is otherwise as it was recorded. Long loops must iterate
        over `gong.checker.limits.watched`, so that the limits hold. The caller counts the operations
        for the verdict's statistics. `engine` is the argument of `check`.

        Raises:
            OperationError: an operation does not fit the model.
        """

    @final
    def step(self, state: State, action: Action) -> State:
        """Refuse, because the guarantee is not defined one operation at a time."""
        raise ModelError(f"the model {self.name} checks whole histories, and has no single steps")

    def parse_initial(self, value: Value) -> State:
        """Refuse an initial state."""
        raise ModelError(f"the model {self.name} takes no initial state")

    def with_initial(self, value: Value) -> Model:
        """Return a copy, because `decide` can learn the initial state only from `self.initial`."""
        return copy_with(self, initial=self.parse_initial(value))

"""The checker's exceptions, classified by what the user has to change.

"Not linearizable" and "undecided" are values, not exceptions; see `gong.checker.verdict`. The only
exception about a verdict is raised when an undecided verdict is used as a boolean.
"""


class CheckerError(Exception):
    """The base class of the checker's errors. The message says what was wrong and where."""


class OperationError(CheckerError):
    """An operation is malformed or ambiguous, or does not fit the model."""


class ModelError(CheckerError):
    """The model does not exist, cannot be loaded, or broke the contract of `Model`."""


class StepError(ModelError):
    """`step` raised an exception. That is a bug only if an order of the history reaches the state."""


class VariantError(ModelError):
    """The variant that `Model.reading` chose cannot check the history. The model itself can."""


class UnsupportedError(CheckerError):
    """The engine, consistency model or other option is not available in this build."""


class UndecidedError(CheckerError):
    """An undecided verdict was used as a boolean. The message says why it is undecided."""

"""Run a model from another state. The classes of the built-in models have a base that helps with this."""

from collections.abc import Callable

from gong.checker.model import Action, Model, Restarted, State, copy_with
lazy from gong.checker.models.built_in import is_built_in
lazy from gong.checker.values import Value, token
lazy from gong.history import Operation


class BaseModel(Model):
    """The base of the built-in sequential specifications, and so of users' subclasses of them."""

    def __init_subclass__(cls, **options: object) -> None:
        """Make a subclass with its own `step` replay with that, and not with an inherited shortcut."""
        super().__init_subclass__(**options)
        nearest = next(kind for kind in cls.__mro__ if {"step", "running"} & vars(kind).keys())
        if "running" not in vars(nearest):
            cls.running = Model.running  # type: ignore[method-assign]

    def parse_initial(self, value: Value) -> State:
        """Accept any value."""
        return token(value)

    def with_initial(self, value: Value) -> Model:
        """Return a copy, because the methods of these classes read the first state from `initial`."""
        return copy_with(self, initial=self.parse_initial(value))


def starting_in(
    model: Model, state: State, action: Callable[[Operation], Action] | None = None
) -> Model:
    """Return a model that starts in `state`, and otherwise behaves as `model` does.

    `action` replaces `Model.action`. A built-in model keeps its class, which selects its engines.
    """
    if not is_built_in(model):
        return Restarted(model, state, action)
    return copy_with(model, initial=state, **({} if action is None else {"action": action}))

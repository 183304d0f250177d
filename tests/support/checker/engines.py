"""Run chosen engines of the checker's plan by themselves."""

from gong.checker import Budget, Model, Verdict
from gong.checker.budget import Meter
from gong.checker.input.given import as_history
from gong.checker.linearizability.engine import Progress, SweepHint, Task
from gong.checker.stages import confirmation
from gong.checker.stages.case import Options
from gong.checker.stages.engines import new_task, run_plan
from gong.checker.stages.explanation import with_counts
from gong.history import History, Operation


def on_columns(
    history: History | list[Operation],
    model: Model,
    *engines: str,
    budget: Budget | None = None,
    shrink: bool = False,
) -> Verdict | None:
    """Run these engines, or by default the model's route on columns. Return None if all decline."""
    options = Options(shrink=shrink)
    history, _ = as_history(history)
    task, route = new_task(history, model, Meter(budget or Budget()), options)
    decision = run_plan(task, engines or route)
    if decision is None:
        return None
    return with_counts(confirmation.shrink(decision, options), history)


def with_hint(history: History, model: Model, hint: SweepHint, engine: str) -> Verdict | None:
    """Run one engine as if a sweep had left this hint."""
    task = Task(history=history, model=model, meter=Meter(Budget()), progress=Progress(stuck=hint))
    decision = run_plan(task, [engine])
    return None if decision is None else confirmation.shrink(decision, Options(shrink=False))

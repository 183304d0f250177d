"""Run chosen engines of the checker's plan by themselves."""

from gong.checker import Budget, Model, Verdict, pipeline
from gong.checker.budget import Meter
from gong.checker.linearizability.engine import Progress, SweepHint, Task
from gong.history import History, Operation


def on_columns(
    history: History | list[Operation],
    model: Model,
    *engines: str,
    budget: Budget | None = None,
    shrink: bool = False,
) -> Verdict | None:
    """Run these engines, or by default the model's route on columns. Return None if all decline."""
    options = pipeline.Options(shrink=shrink)
    task, route = pipeline.new_task(history, model, Meter(budget or Budget()), options)
    decision = pipeline.run_plan(task, engines or route)
    if decision is None:
        return None
    return pipeline.with_counts(pipeline.shrink(decision, options), history)


def with_hint(history: History, model: Model, hint: SweepHint, engine: str) -> Verdict | None:
    """Run one engine as if a sweep had left this hint."""
    task = Task(history=history, model=model, meter=Meter(Budget()), progress=Progress(stuck=hint))
    decision = pipeline.run_plan(task, [engine])
    return None if decision is None else pipeline.shrink(decision, pipeline.Options(shrink=False))

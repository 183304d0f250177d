"""Check a history that is in memory, and write its HTML report."""

from pathlib import Path
from typing import Any

from gong.checker import Model, check, find_model, model_of
from gong.checker.input.interpretation import interpreted
from gong.checker.verdict import formal_verdict
from gong.harness.formatting.verdict_json import as_json
from gong.harness.report import write_history_report
from gong.harness.report.excerpt import Excerpt
from gong.harness.report.linearization import source_of
from gong.harness.timeline.fault_context import with_faults
from gong.history import History


def write_report(
    path: Path,
    history: History,
    model: Model | str | type | None,
    *,
    consistency: str | None = None,
    excerpt: Excerpt | None = None,
    why_unchecked: str = "no model was given",
) -> None:
    """Check `history` against `model`, and write an HTML report to `path`.

    If `model` is None, the report shows the operations without checking them, and says `why_unchecked`.

    Raises:
        ReportError: `path` cannot be written.
        CheckerError: the model does not exist, or the history does not fit it.
    """
    if isinstance(model, str):
        model = find_model(model)
    elif isinstance(model, type):
        model = model_of(model)
    name = "MODEL" if model is None else model.name
    reason = f"the history was not checked: {why_unchecked}"
    verdict: dict[str, Any] = {"verdict": "undecided", "reason": reason}
    orders = None
    if model is not None:
        consistency = model.guarantee(consistency)
        checked = check(history, model, consistency=consistency)
        history = interpreted(history, model)
        explained = with_faults(checked, history, model, consistency=consistency, is_in_order=True)
        verdict = as_json(explained)
        orders = source_of(
            history, model, {**verdict, "consistency": consistency}, formal_verdict(checked)
        )
    write_history_report(
        path,
        history,
        {**verdict, "model": name, "consistency": consistency},
        model=name,
        command=None if history.source else f"gong check HISTORY --model {name}  # after save()",
        orders=orders,
        excerpt=excerpt,
    )

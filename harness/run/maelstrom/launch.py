"""Perform one run of `gong maelstrom test` from start to finish."""

import shlex
from collections.abc import Callable, Sequence
from pathlib import Path
from random import Random

from gong.harness.adapters.catalogue import MAELSTROM_TEST
from gong.harness.adapters.maelstrom.settings import Settings
from gong.harness.run.display import showing_phase
from gong.harness.run.launch import FinishedRun, perform, save
from gong.harness.run.maelstrom.diagram import write_message_diagram
from gong.harness.run.maelstrom.exercise import Exercise
from gong.harness.run.maelstrom.planning import plan_faults
from gong.harness.run.maelstrom.results import conclude
from gong.harness.run.options import RunOptions
from gong.harness.run.preparation import PreparedRun


def launch_exercise(
    settings: Settings, seed: int, out: Path, words: Sequence[str], log: Callable[[str], None]
) -> FinishedRun:
    """Perform, check and store a run. `words` are the arguments that repeat it."""
    exercise = Exercise(settings, log)
    plan = plan_faults(settings, Random(seed))
    options = RunOptions(
        system=MAELSTROM_TEST,
        workload=settings.workload,
        consistency=",".join(settings.consistency_models) or None,
        replicas=len(settings.nodes),
        clients=settings.clients,
        rate=settings.rate,
        time_limit_s=settings.time_limit_s,
        nemesis=tuple(dict.fromkeys(fault.kind for fault in plan)),
        seed=seed,
        out=out,
    )
    run = PreparedRun(options=options, plan=plan, system=exercise, model=exercise.workload.model)
    is_logging = settings.log_stderr or settings.log_net_send or settings.log_net_recv
    directory, observed = perform(run, shows_progress=not is_logging)
    with showing_phase("checking"):
        result, code = conclude(exercise, options, directory, observed)
        result["replay"] = shlex.join(["gong", "maelstrom", "test", f"--seed={seed}", *words])
        write_message_diagram(directory, settings, result)
        return save(directory, result, code)

"""The report: a self-contained HTML file that shows a history, its faults and its verdict.

Start with `page`, which renders it. `run` and `stored` write the report of a run directory and of a
history file. The markup is in `templates`, and the scripts and styles are in `static`.
"""

from typing import TYPE_CHECKING

from gong.packages import public_names, submodules_of
lazy from gong.harness.report.assembly import ReportError as ReportError
lazy from gong.harness.report.run import write_run_report as write_run_report
lazy from gong.harness.report.stored import write_history_report as write_history_report

if not TYPE_CHECKING:
    __getattr__ = submodules_of(__name__)
    __all__ = [*public_names(globals())]  # noqa: PLE0604

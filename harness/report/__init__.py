"""The report: a self-contained HTML file that shows a history, its faults and its verdict.

Start with `page`, which renders it. `run` and `stored` write the report of a run directory and of a
history file. The markup is in `templates`, and the scripts and styles are in `static`.
"""

from typing import TYPE_CHECKING

from gong.on_demand import names_of

if TYPE_CHECKING:
    from gong.harness.report.assembly import ReportError as ReportError
    from gong.harness.report.run import write_run_report as write_run_report
    from gong.harness.report.stored import write_history_report as write_history_report
else:  # the terminal's summary uses `coverage_table`, and should not wait for the templates
    __getattr__, __dir__, __all__ = names_of(
        __name__,
        {"assembly": "ReportError", "run": "write_run_report", "stored": "write_history_report"},
    )

"""A failed test names the active faults, and its report shows the server's log."""

import shutil
from pathlib import Path

import pytest

pytestmark = [pytest.mark.process, pytest.mark.slow]
pytest_plugins = ["pytester"]

EXAMPLE = Path(__file__).parents[4] / "docs" / "examples" / "own_server"


def test_the_report_of_a_failed_test_shows_the_log_around_the_violation(pytester):
    shutil.copy(EXAMPLE / "adapter.py", pytester.path)
    server = (EXAMPLE / "server.py").read_text().replace("CACHE_S = 5", "CACHE_S = 100")
    server = server.replace("        pass", '        print("<i>served", self.command, flush=True)')
    (pytester.path / "server.py").write_text(server.replace("(None, 0)", "(None, -1000)"))
    pytester.makepyfile(
        test_it="""
        from adapter import System

        def test_stale(system):
            store = system(System)
            store.pause()
            store.resume()
            client = store.client()
            client.get("x")
            client.put("x", "new")
            client.get("x")
        """
    )
    result = pytester.runpytest_subprocess("-p", "no:cacheprovider", timeout=300)
    result.assert_outcomes(failed=1)
    result.stdout.fnmatch_lines(
        [
            "*2. Then a get *node n1*",
            "*No fault was active at that time. The last one, pause on n1,*",
        ]
    )
    (folder,) = (pytester.path / "gong-failures").glob("test_it*")
    page = (folder / "report.html").read_text()
    assert "<td>n1<td>&lt;i&gt;served PUT" in page
    assert page.count("No fault was active") == 1

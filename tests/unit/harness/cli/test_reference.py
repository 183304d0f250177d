"""docs/commands.md agrees with the definitions of the commands."""

import re

from gong.harness.cli.reference import REGENERATE, page
from tests.support.paths import ROOT

PAGE = ROOT / "docs" / "commands.md"


def test_the_reference_page_is_up_to_date():
    assert PAGE.read_text(encoding="utf-8") == page(), (
        f"docs/commands.md is out of date; regenerate it with: {REGENERATE}"
    )


def test_the_page_covers_subcommands_and_their_options():
    section = page().partition("### gong admin restore\n")[2].partition("\n#")[0]
    assert "gong admin restore [OPTIONS] FILE" in section
    assert "| `--continue` | Resume an interrupted restore." in section


def test_every_option_has_a_description():
    assert re.findall(r"^\| `(--.*)` \| (?:\[.*\])? \|$", page(), re.MULTILINE) == []

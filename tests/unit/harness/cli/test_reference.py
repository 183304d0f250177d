"""docs/commands.md agrees with the definitions of the commands."""

import re

import click

from gong.harness.cli import group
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


def test_a_shared_option_links_to_its_description():
    section = page().partition("## gong suite\n")[2].partition("\n#")[0]
    assert "[`--send`](#gong-search)" in section


def test_a_subcommand_does_not_repeat_the_options_of_its_group():
    section = page().partition("## gong admin\n")[2].partition("\n## ")[0]
    assert section.count("--endpoints") == 1


def test_the_exit_status_stays_although_the_example_before_it_is_left_out():
    section = page().partition("## gong shrink\n")[2].partition("\n#")[0]
    assert "Example" not in section
    assert "Exit status: 1" in section


def test_the_page_has_the_flags_that_the_help_of_a_run_leaves_out():
    run = group.get_command(click.Context(group), "run")
    flags = {flag for option in run.params for flag in option.opts if flag.startswith("--")}
    assert {"--nemesis", "--test"} <= flags <= set(re.findall(r"--[\w-]+", page()))


def test_every_option_has_a_description():
    assert re.findall(r"^\| `(--.*)` \| (?:\[.*\])? \|$", page(), re.MULTILINE) == []

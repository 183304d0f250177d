"""The page on installing agrees with the package and with `gong doctor`."""

import tomllib

from tests.support.pages import ROOT, Step, follows, read

PAGE = "installing.md"
NOT_RUN = {(PAGE, "venv"): "It prepares the installation."}


@follows(
    PAGE, Step("gong doctor", varies=True, prints="(?s)native parts.*virtual time.*disk faults")
)
def test_the_doctor_lists_the_features(page):
    page.follow()


def test_the_page_lists_every_extra():
    project = tomllib.loads((ROOT / "pyproject.toml").read_text())["project"]
    extras = [name for name, packages in project["optional-dependencies"].items() if packages]
    assert [name for name in extras if f"`{name}`" not in read(PAGE)] == []

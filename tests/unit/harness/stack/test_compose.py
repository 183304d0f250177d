"""A Compose file gives a stack, or one error with all that is missing."""

import re

import pytest

import gong
from gong.harness.stack.compose.interpolation import Interpolation

API = "services:\n  api: {image: python, command: sh, %s}\n"


@pytest.fixture
def read(tmp_path):
    def stack(text, files=(), **options):
        for name, contents in {"compose.yaml": text, **dict(files)}.items():
            (tmp_path / name).parent.mkdir(exist_ok=True)
            (tmp_path / name).write_text(contents)
        return gong.Stack.from_compose(tmp_path / "compose.yaml", **options)

    return stack


@pytest.mark.parametrize(
    ("text", "value"),
    [
        ("$A ${A} $$A $ 5$", "a a $A $ 5$"),
        ("${EMPTY:-x} ${EMPTY-x}.", "x ."),
        ("${NONE:-${OTHER:-{$A}}}", "{a}"),
        ("${A:+x}${EMPTY:+y}${EMPTY+z}", "xz"),
    ],
)
def test_variables_are_replaced_as_the_specification_says(text, value):
    assert Interpolation({"A": "a", "EMPTY": ""})(text) == value


def test_files_are_merged_and_values_stay_text(read):
    stack = read(
        "include: [more/db.yaml]\n"
        + API
        % "extends: {file: more/base.yaml, service: base}, ports: [80], environment: [A=1, B=2]",
        {
            ".env": "SHOP_USER=ann",
            "more/db.yaml": "services: {db: {image: 'postgres:9', "
            "environment: [POSTGRES_USER=$SHOP_USER]}}",
            "more/base.yaml": "services: {base: {env_file: vars, environment: {C: no, D: 010}}}",
            "more/vars": "C=0\nE={other.url}",
            "compose.override.yml": "services: {api: {ports: !override [22:22], "
            "environment: {A: !reset null}}}",
        },
    )
    api, db = (stack.deployment.roles[name] for name in ("api", "db"))
    assert api.env == {"B": "2", "C": "no", "D": "010", "E": "{other.url}"}
    assert (api.port, db.url) == (22, "postgresql://ann@{}/ann")
    assert stack.layout.calls == (("api", "db"), ("clients", "api"))


def test_a_dockerfile_gives_the_command_and_the_paths(read, tmp_path):
    dockerfile = (
        "FROM python AS base\nWORKDIR /app\nCOPY src/ .\nFROM base\n"
        'ENV CONF=/app/c \\\n PATH=/x\nEXPOSE 81\nCMD ["sh", "/app/run"]'
    )
    stack = read(
        "services: {api: {build: ., image: own}, "
        "job: {image: own, command: sh}, x: {profiles: [a]}}",
        {"Dockerfile": dockerfile, "src/run": ""},
    )
    (api, job), source = stack.deployment.roles.values(), tmp_path / "src"
    assert (api.command, api.env) == (["sh", f"{source}/run"], {"CONF": f"{source}/c"})
    assert (api.port, job.port, job.directory) == (81, False, str(source))


def test_all_needs_are_listed_at_once_and_arguments_meet_them(read):
    text = (
        "services: {my-api: {image: shop, ports: [80], environment: ['K=${SHOP_KEY:?}']}, "
        "b: {image: kafka, env_file: gone}}"
    )
    with pytest.raises(
        gong.InputError, match=r"create .*gone.*SHOP_KEY.*my-api \(shop\), b \(kafka"
    ):
        read(text)
    stack = read(text, my_api=gong.Service("serve"), b=None, env={"SHOP_KEY": 1})
    api = stack.deployment.roles["my-api"]
    assert (api.port, api.env) == (80, {"K": "1"})
    with pytest.raises(gong.InputError, match="only in the private network"):
        stack.network(1, None)


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ("a: [\n", "line 2"),
        ("- a", "expected a mapping"),
        ("", "has no `services`"),
        ("services: [a]", "services: Expected"),
        ("a: &a [*a]", "aliases"),
        ("include: [compose.yaml]", "includes itself"),
        (API % "extends: api", "extends itself"),
        (API % "depends_on: [api]", "cycle"),
        (API % "depends_on: [db]", "depends on db"),
        (API % "ports: [http]", "not a port"),
        (API % "environment: 5", "environment"),
        (API % "build: [a]", "api.build"),
        (API % "hostname: '${'", "api.hostname"),
    ],
)
def test_a_mistake_is_named(read, text, message):
    with pytest.raises(gong.InputError, match=re.escape(message)):
        read(text)


@pytest.mark.parametrize(
    ("lines", "scripts"),
    [
        ("COPY bin/start /go\nRUN true && chmod +x /go; ls bin/data", ["start"]),
        ("COPY bin/start /go\nRUN chmod u+rx /g*", ["start"]),
        ("COPY --chmod=0755 bin/start /go", ["start"]),
        ('RUN ["chmod", "755", "bin/s*"]', ["start"]),
        ("RUN chmod -R 755 /app\nFROM python\nCOPY --from=0 /app /app", ["start"]),
        ("RUN chmod 644 bin/start && chmod a-x bin/start", []),
    ],
)
def test_scripts_are_executable_if_the_dockerfile_makes_them_so(read, lines, scripts):
    dockerfile = f"FROM python\nWORKDIR /app\nCOPY . .\n{lines}\nCMD sh"
    files = {"Dockerfile": dockerfile, "bin/start": "#!/bin/sh", "bin/data": ""}
    stack = read("services: {api: {build: .}}", files)
    assert [each.name for each in stack.deployment.scripts] == scripts

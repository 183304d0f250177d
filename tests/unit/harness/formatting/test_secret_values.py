"""No secret that gong was given, or that a protocol marks as one, is stored."""

import json
from base64 import b64encode
from types import SimpleNamespace
from urllib.parse import quote

import msgspec
import pytest
from msgspec.structs import replace

import gong
from gong.findings import Finding
from gong.harness.applications.stack.given_values import variables_of
from gong.harness.cluster.calls.journal import CALLS_FILE, Journal
from gong.harness.cluster.calls.tracking import Calls, Conversation
from gong.harness.faults.moments.logs import new_lines
from gong.harness.faults.plan import Moment
from gong.harness.formatting.secret_values import Secrets, secrets_among
from gong.harness.formatting.terminal import echo
from gong.harness.formatting.text import log_text
from gong.harness.run.result import RunResult
from gong.harness.run.stored import secret_settings
from gong.harness.run.stored.masking import mask_files, masked_result
from tests.support.command_line import caller

MYSQL_LOGIN = b"\x40\0\0\1" + b"\1" * 9 + bytes(23) + b"ann\0"


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("DB_PASSWORD", "hunter22"),
        ("STRIPE_KEY", "hunter22"),
        ("BROKER", "amqp://ann:hunter22@mq/"),
        ("MAPS", "https://maps.example.com/?a=1&api_key=hunter22&b=2"),
        ("CONNECTION", "host=db password='hunter22'"),
        ("ACCOUNT", '{"client_secret": "hunter22"}'),
        ("", "redis-server --requirepass hunter22 --port 1"),
    ],
)
def test_a_secret_is_found_in_a_variable(name, value):
    assert secrets_among([(name, value)]) == ["hunter22"]


def test_ordinary_values_are_not_masked():
    variables = {
        "POSTGRES_PASSWORD": "postgres",
        "DB_USER": "django",
        "DB_PASSWORD": "django",
        "QUEUE_KEY": "orders.v1",
        "TOKEN_TTL": "604800",
        "REDIS_URL": "redis://cache:6379/0",
        "PWD": "/srv/shop",
        "DB_PASSWORD_FILE": "/run/secrets/db1",
    }
    assert secrets_among(variables.items()) == []


def test_a_stack_knows_the_secrets_of_all_its_sources(tmp_path):
    (tmp_path / ".env").write_text("A_TOKEN=of-the-dotenv")
    (tmp_path / "api.env").write_text("B_TOKEN=of-the-env-file")
    (tmp_path / "licence").write_text("of-the-secret\n")
    (tmp_path / "compose.yaml").write_text(
        "services: {api: {image: python, command: 'sh --token ${A_TOKEN}',"
        " env_file: api.env, secrets: [a]}}\n"
        "secrets: {a: {file: licence}}"
    )
    stack = gong.Stack.from_compose(tmp_path, cache=gong.Redis(password="of-the-server"))
    expected = {"of-the-dotenv", "of-the-env-file", "of-the-secret", "of-the-server"}
    assert {*secrets_among(variables_of(stack))} >= expected


def test_a_secret_setting_is_not_stored_but_found_again(monkeypatch):
    settings = ["db.requirepass=hunter22", "a=b"]
    original = json.dumps({"options": {"settings": settings}}).encode()
    stored = secret_settings.masked_in(original)
    assert json.loads(stored)["options"]["settings"] == ["db.requirepass=********", "a=b"]
    assert secret_settings.restored_in(stored, settings) == original
    monkeypatch.setenv("GONG_SETTING_DB_REQUIREPASS", "hunter22")
    assert secret_settings.restored(["db.requirepass=********", "a=b"], ()) == tuple(settings)


@pytest.mark.parametrize("user", ["", "a", "an"])
def test_an_encoded_secret_is_masked(user):
    secrets = Secrets([secret := 'open "sésame"/42'])
    for text in quote(secret), json.dumps(secret), b64encode(f"{user}:{secret}!".encode()).decode():
        masked = secrets.masked_text(text)
        assert len(masked) == len(text)
        assert masked.count("*") >= len(secret)


@pytest.mark.parametrize("secret", ['back\\slash"é12', "it's\\mine"])
@pytest.mark.parametrize("around", ["{}", "'{}\""])
def test_a_secret_is_masked_in_the_literals_that_programs_log(secret, around):
    text = around.format(secret)
    for logged in repr(text), repr(text.encode()), json.dumps(text, ensure_ascii=False):
        assert not any(map(str.isalnum, Secrets([secret]).masked_text(logged.removeprefix("b"))))


def test_the_files_of_a_run_are_masked_and_stay_readable(tmp_path):
    run, own = tmp_path / "run", tmp_path / ".env"
    (run / "logs").mkdir(parents=True)
    own.write_text("123456")
    (run / "linked").symlink_to(own)
    (run / "shared").hardlink_to(own)
    (run / "logs/a.log").write_text("123456 db://ann:other@db Bearer abc.defgh")
    (run / "history.jsonl").write_text('{"time": 1234567, "error": "no 123456"}\n')
    (run / "received.jsonl").write_text('{"fields": {"password": "sesame"}, "text": "=sesame"}\n')
    mask_files(run, Secrets(["123456"]))
    assert (run / "logs/a.log").read_text() == "****** db://ann:*****@db Bearer *********"
    assert json.loads((run / "history.jsonl").read_text()) == {
        "time": 1234567,
        "error": "no ******",
    }
    assert "sesame" not in (run / "received.jsonl").read_text()
    assert own.read_text() == "123456"


def write_run(path, model, operations, **result):
    """Write a run whose operations, each (f, key, value, output), follow each other."""
    lines = [{"history": 1, "model": model}]
    for f, key, value, output in operations:
        common = {"process": 0, "f": f, "key": key}
        lines += (
            {"type": "invoke", **common, "value": value},
            {"type": "ok", **common, "value": output},
        )
    (path / "history.jsonl").write_text("".join(f"{json.dumps(line)}\n" for line in lines))
    (path / "run.json").write_text(json.dumps({"model": model, "options": {}}))
    (path / "result.json").write_text(json.dumps({"consistency": "linearizable", **result}))


@pytest.mark.medium
@pytest.mark.parametrize(("read", "code"), [(0, 1), (1, 0)])
@pytest.mark.parametrize(
    "values",
    [
        ("first-one", "other-one"),
        ("Bearer abcdefgh1", "Bearer abcdefgh2"),
        ("db://ann:a@db", "db://ann:b@db"),
        ({"first-one": 1}, {"other-one": 1}),
    ],
)
def test_a_masked_history_keeps_its_verdict(tmp_path, values, read, code):
    writes = [("put", "k", each, each) for each in values]
    write_run(tmp_path, "kv", [*writes, ("get", "k", None, values[read])])
    for _ in range(2):  # as with --keep
        mask_files(tmp_path, Secrets(["first-one", "other-one", "invoke", "history", "process"]))
    history = gong.load(tmp_path / "history.jsonl")
    assert not {*map(str, values)} & {str(each.value) for each in history.operations}
    assert bool(gong.check(history, gong.find_model("kv"))) == (not code)


def test_the_verdict_of_the_run_holds_if_masks_mislead_the_model(tmp_path, capsys):
    appends = [("append", "k", each, each) for each in ("hunt", "er22")]
    write_run(tmp_path, "kv", [*appends, ("get", "k", None, "hunter22")], verdict="linearizable")
    mask_files(tmp_path, Secrets(["hunter22"]))
    checked = caller(capsys)("check", tmp_path)
    assert checked.code == 0
    assert checked.out.startswith("linearizable, as the run found with the real values")
    assert "secrets in its keys or values are masked" in checked.err


def test_a_result_keeps_the_words_that_gong_reads():
    found = Finding(level="warning", kind="remark", text="it has passed with a warning")
    result = RunResult(outcome="passed", verdict="linearizable", findings=[found])
    masked = masked_result(result, Secrets(["passed", "linearizable", "warning", "remark"]))
    expected = replace(found, text="it has ****** with a *******")
    assert masked == replace(result, findings=[expected])


def test_the_name_of_a_check_is_masked_but_not_its_state():
    result = RunResult(outcome="passed", checks={'the assertion "hunter22 is valid"': "passed"})
    masked = masked_result(result, Secrets(["passed", "hunter22"]))
    assert masked.checks == {'the assertion "******** is valid"': "passed"}


def test_the_rest_of_a_secret_is_masked_where_a_text_was_shortened():
    secrets, long = Secrets(["correct-horse"]), "." * 200
    assert secrets.masked_text("a correct-h… and …t-horse b") == "a *********… and …******* b"
    assert secrets.masked_text(f"ct-horse{long}correct\n") == f"********{long}*******\n"
    assert secrets.masked_text("it is correct") == "it is correct"


def test_the_pattern_of_a_step_sees_the_secret_in_a_log_but_its_name_does_not(tmp_path):
    (log := tmp_path / "n1.log").write_text("key two\nlines\nwe have charged it\n")
    cluster = SimpleNamespace(log_of=lambda _: log)
    run = SimpleNamespace(hosts=[1], cluster=cluster, secrets=Secrets(["charged", "two\nlines"]))
    _, event = new_lines(run, {})
    assert event.is_at(Moment("log", pattern="^we have charged it$"))
    assert "charged" not in f"{event} {event.point} {event.describe('n1')}"


@pytest.mark.parametrize("code", ["\x1b[0m", "\x1b[1m\x1b[31m", "\x07", "\r", "\x9b"])
def test_a_secret_is_masked_wherever_a_code_splits_it(code):
    secret = "hunter2-Zq81xk"
    for at in range(1, len(secret)):
        text = f"{code}a {secret[:at]}{code}{secret[at:]} b"
        expected = f"{code}a {'*' * at}{code}{'*' * (len(secret) - at)} b"
        assert Secrets([secret]).masked_text(text) == expected


@pytest.mark.parametrize("name", ["n1.log", "history.jsonl"])
@pytest.mark.parametrize("text", ["hunter2-Zq81xk", "Bearer Zq81xk-unknown"])
def test_a_file_has_no_secret_once_its_colours_are_dropped(tmp_path, name, text):
    coloured = "\x1b[31m".join(text)
    is_json = name.endswith(".jsonl")
    stored = "{}\n" + json.dumps({"value": coloured}) if is_json else coloured
    (tmp_path / name).write_text(stored)
    mask_files(tmp_path, Secrets(["hunter2-Zq81xk"]))
    line = (tmp_path / name).read_text().split("\n")[-1]
    shown = log_text(json.loads(line)["value"] if is_json else line)
    assert "Zq81" not in shown
    assert len(shown) == len(text)


def test_escape_codes_are_not_printed(capsys):
    echo("\x1b[31mred\x1b[0m\t\x1b]0;title\x07\rover\r\n", nl=False)
    echo(msgspec.json.encode("é\x9b2K"))
    assert capsys.readouterr().out == 'red\t\\u001b]0;title\\u0007\\u000dover\n"é\\u009b2K"\n'


@pytest.mark.medium
@pytest.mark.parametrize(
    "dialogue",
    [
        [b"AUTH LOGIN\r\n", b"334 VQ==\r\n", b"ann\r\n", b"334 UA==\r\n", b"hunter\r\n", b"235"],
        [b"auth plain\r\n", b"334 \r\n", b"hunter\r\n", b"235"],
        [b"a1 LOGIN ann hunter\r\n", b"a1 OK\r\n"],
        [b"PASS hunter\r\n", b"+OK\r\n"],
        [b"*4\r\n$6\r\nCONFIG\r\n$3\r\nSET\r\n$11\r\nrequirepass\r\n$6\r\nhunter\r\n", b"+OK\r\n"],
        [b'CONNECT {"jwt":"hunter"}\r\n', b"+OK\r\n"],
        [b"CONNECT\nlogin:ann\npasscode:hunter\n\n\0", b"CONNECTED\n"],
        [b"\x10\x20\0\4MQTT\4\xc2\0\x3c\0\1c\0\3ann\0\6hunter", b"\x20\2\0\0"],
        [b"\0\0\0\x20\0\x24\0\1\0\0\0\1\0\1c\0ann\0hunter", b"\0\0\0\1"],
        [MYSQL_LOGIN + b"\6hunter", b"\1\0\0\2\xfe", b"\7\0\0\3hunter\0", b"\7\0\0\4\0"],
        [b"p\0\0\0\x0bhunter\0", b"R\0\0\0\x08\0\0\0\0"],
        [b"X-Api-Key: hunter\r\n\r\n", b"Set-Cookie: id=hunter\r\n\r\n"],
        [b'POST / HTTP/1.1\r\n\r\n--a\r\nform-data; name="password"\r\n\r\nhunter\r\n--a--', b"ok"],
    ],
)  # fmt: skip
async def test_a_login_is_in_no_name_and_no_record(tmp_path, dialogue):
    calls = Calls(str)
    calls.journal = Journal()
    conversation, messages = (
        Conversation(calls, (0, 1), None),
        [*dialogue, b"\5\0\0\0\3later", b"ok"],
    )
    for sent, received in zip(messages[::2], messages[1::2], strict=True):
        await conversation.from_caller(sent, 0)
        await conversation.from_callee(received, 0)
    calls.journal.write(tmp_path, "ab")
    stored = f"{calls.seen} {(tmp_path / CALLS_FILE).read_text()}"
    assert "hunter" not in stored
    assert "later" in stored


def test_short_tokens_in_urls_are_secret_and_the_previous_directory_is_not():
    variables = {
        "OLDPWD": "/srv/projects",
        "DBPWD": "made-up-password",
        "DSN": "https://madeupkey@errors.example/1",
        "HOOK": "https://hooks.example/services/madeup77777",
    }
    assert secrets_among(variables.items()) == ["made-up-password", "madeup77777", "madeupkey"]


def test_a_secret_in_the_name_of_a_file_or_a_link_is_masked(tmp_path):
    (folder := tmp_path / "data/n1/for-hunter22").mkdir(parents=True)
    for name in ("hunter22.key", "hunter33.key"):
        (folder / name).write_text(name[6])
    (folder / "current").symlink_to("hunter22.key")
    (outside := tmp_path / "mine/hunter22").mkdir(parents=True)
    (tmp_path / "data/n2").symlink_to(outside.parent)
    mask_files(tmp_path, Secrets(["hunter22", "hunter33"]))
    masked = tmp_path / "data/n1/for-********"
    assert sorted(each.name for each in masked.iterdir()) == [
        "********.key",
        "********.key-2",
        "current",
    ]
    assert {each.read_text() for each in masked.iterdir()} == {"2", "3"}
    assert outside.exists()

"""The variables that a replay gets in another shell."""

from gong.harness.virtual.shell import restored, shell_of, unlike_the_run


def test_a_missing_variable_keeps_its_size_but_gets_no_false_value():
    shell = shell_of({"CI": "true", "TOKEN1": "secret", "TOKEN2": "hush", "URL": "old"}, [])
    found = restored(shell, {"URL": "new"})
    assert "secret" not in repr(shell)
    assert found.variables == {"CI": "true", "TOKEN_": "xxxxxx", "TOKENz": "xxxx", "URL": "new"}
    assert "TOKEN1, TOKEN2" in found.remark()
    assert found.remark(1).endswith("TOKEN1 and 1 more")


def test_a_new_variable_arrives_if_a_script_names_it_and_is_otherwise_reported(tmp_path):
    (script := tmp_path / "api.js").write_text("if (process.env.DEBUG) {}")
    found = restored(shell_of({}, [str(script)]), {"DEBUG": "1", "THEME": "dark"})
    assert found.variables == {"DEBUG": "1"}
    assert found.remark() == "left out: THEME"


def test_a_path_that_leads_to_another_version_is_kept(tmp_path):
    old, new = tmp_path / "old", tmp_path / "new"
    for folder in (old, new):
        folder.mkdir()
        (folder / "server").touch(0o755)
    shell = shell_of({"PATH": str(old)}, [f"{old}/server"])
    assert restored(shell, {"PATH": f"{old}:{new}"}).variables == {"PATH": str(old)}
    assert restored(shell, {"PATH": f"{new}:{old}"}).variables == {"PATH": f"{new}:{old}"}


def test_a_variable_with_another_value_of_the_same_length_is_noticed_unless_it_is_secret():
    before = {"FAST": "1", "SAME": "x", "GONE": "x", "TZ": "UTC", "USER": "al", "API_TOKEN": "a"}
    now = {"FAST": "0", "SAME": "x", "NEW": "x", "TZ": "CET", "USER": "bo", "API_TOKEN": "b"}
    shell = shell_of(before, [])
    assert unlike_the_run(shell, before) == []
    assert unlike_the_run(shell, now) == ["FAST", "GONE", "TZ", "NEW"]
    assert unlike_the_run(shell, before | {"LC_ALL": "C", "EDITOR": "vi"}) == ["LC_ALL"]
    assert "API_TOKEN" not in shell.hashes

"""The picture of a counterexample."""

from gong.harness.report.drawing import picture
from gong.history import load


def test_bars_name_their_keys_only_if_there_are_several(tmp_path):
    path = tmp_path / "history.csv"
    path.write_text("process,f,key,value,call,return\n1,write,x,1,1,2\n1,write,y,1,3,4\n")
    operations = load(path).operations
    assert [bar.label for bar in picture(operations).bars] == ['"x": write 1', '"y": write 1']
    assert [bar.label for bar in picture(operations[:1]).bars] == ["write 1"]

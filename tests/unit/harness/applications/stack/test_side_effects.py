"""A `set_up` that leaves something in the variables of its test cannot be replaced by files."""

import pytest

from gong.harness.applications.stack.side_effects import Variables

MODULE = """
import itertools, json, re
token, accounts, serials = None, {"ann": []}, itertools.count()
class Client:
    def __init__(self):
        self.port = 1
client = Client()
def set_up():
    global token
    %s
"""


@pytest.mark.parametrize(
    ("statement", "is_change"),
    [
        ("token = 'a'", True),
        ("accounts['ann'].append(1)", True),
        ("Client.token = 'a'", True),
        ("next(serials)", True),
        ("client.port = 2", True),
        ("vars(client)", False),
        ("Client().token = re.sub('a new pattern', '', json.dumps(accounts))", False),
    ],
)
def test_a_change_is_noticed_unless_it_is_local_or_in_a_library(statement, is_change):
    exec(MODULE % statement, module := {"__name__": "shop_test"})
    before = Variables(module["set_up"])
    module["set_up"]()
    assert before.have_changed() == is_change

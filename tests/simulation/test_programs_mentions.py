"""The analysis of bytecode gives the same result with each version of Python."""

import pytest

from gong.harness.simulation.programs.memory.mentions import mentions


@pytest.mark.parametrize("before", ["", "copy = key; "])
@pytest.mark.parametrize(
    ("statement", "is_read"),
    [
        ("return self.data", True),
        ("return key in self.data", True),
        ("return print(key, self.data)", True),
        ("return self.data[key]", True),
        ("self.data = value", False),
        ("self.data[key] = value", False),
        ("self.data[key, value] = 1", False),
        ("self.data[0] = value", False),
        ("self.data[-1] = value", False),
        ("self.data.append(value)", False),
    ],
)
def test_an_attribute_is_found_next_to_other_variables(before, statement, is_read):
    names = {"__name__": __name__}
    exec(f"class Store:\n def use(self, key, value): {before}{statement}", names)
    assert mentions(names["Store"], {})["self.data"] is is_read

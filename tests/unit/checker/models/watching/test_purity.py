"""A method is proved to change nothing only if it cannot."""

from collections import defaultdict

import pytest

from gong.checker.models.watching.purity import changes_nothing

ELSEWHERE = []


class Part:
    def touch(self):
        self.is_touched = True

    def size(self):
        return 1


class Counting:
    def __len__(self):
        self.asked = True
        return 0


class Sample:
    def reads_sum(self):
        return sum(self.items.values()) + self.reads_loop()

    def reads_loop(self):
        total = 0
        found = {}
        for name, item in self.items.items():
            total += item.size()
            found[name] = item
        return total

    def reads_sorted(self):
        return [name for name, _ in sorted(self.items.items(), key=lambda pair: pair[1])]

    def writes_attribute(self):
        self.count = len(self.items)

    def writes_through_alias(self):
        for item in self.items.values():
            item += [1]

    def writes_through_own_container(self):
        found = {"all": self.items}
        found["all"] += "x"

    def writes_after_rebinding(self):
        found = []
        found = self.items
        found.clear()

    def writes_by_callback(self):
        return list(map(self.items.pop, list(self.items)))

    def writes_in_part(self):
        return [item.touch() for item in self.items]

    def writes_in_other_method(self):
        return self.writes_attribute()

    def writes_by_unknown_function(self):
        setattr(self, "items", {})  # noqa: B010 - on purpose

    def writes_tallies(self):
        self.calls += 1
        self.log.append(("size", self.calls))
        return len(self.items)

    def writes_tallies_of_another(self):
        self.calls += 1
        return self.following.writes_tallies_of_another()

    def writes_global(self):
        return ELSEWHERE[0](self.items)


@pytest.mark.parametrize("f", [name for name in vars(Sample) if not name.startswith("_")])
def test_only_reading_methods_are_accepted(f):
    assert changes_nothing(Sample, f, [Part]) == f.startswith("reads")


def test_code_that_runs_implicitly_counts():
    assert not changes_nothing(Sample, "reads_sum", [Part, Counting])
    assert not changes_nothing(Sample, "reads_sorted", [defaultdict])
    assert not changes_nothing(Sample, "reads_sum", [Part, iter])
    assert changes_nothing(Sample, "reads_sum", [Part, defaultdict, int])


def test_a_method_may_add_to_the_tallies_of_its_own_object():
    assert changes_nothing(Sample, "writes_tallies", [], {"calls", "log"})
    assert not changes_nothing(Sample, "writes_tallies", [], {"calls"})
    assert not changes_nothing(Sample, "writes_tallies_of_another", [], {"calls"})

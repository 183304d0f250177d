"""Check a changed part of a run's history, and then ask the same question in another way."""

from dataclasses import dataclass
from random import Random

from tests.truth import histories
from tests.truth.commands import FAILED, PASSED, REFUSED, STATUSES, UNDECIDED, Answer, Shell
from tests.truth.outputs import COUNTS, agree, outcome_of_page
from tests.truth.runs import LEVELS, REGISTERS, guarantees

COLLECTIONS = ("append-list", "eventual-set", "txn-list-append")
SHARED_BY_KEYS = ("range-kv", "mvcc-kv")
CHANGES = (histories.repeat_result, histories.swap_results, histories.deny_success)
CHECK_LIMIT = "--time-limit=20"


def check_lost_element(shell, history, random):
    if histories.lose_element(history, random):
        history.write(shell.folder / "lost.jsonl")
        answer = shell.gong("check", "lost.jsonl", "--html=lost.html", CHECK_LIMIT)
        shell.expect(answer.status != PASSED, "a lost element passes", answer)


def check_changed(shell, run, history, name, random):
    is_changed = _change(run, history, random)
    history.write(shell.folder / f"{name}.jsonl")
    options = [CHECK_LIMIT]
    if (levels := guarantees(run.workload)) and random.random() < 0.5:
        options.append(f"--consistency={random.choice(levels)}")
    elif run.has_stamps and "consistency" not in run.options and random.random() < 0.3:
        options += ["--trust-stamps"] if any("stamp" in each for each in history.events) else []
    first = shell.gong("check", f"{name}.jsonl", *options, "--json", f"--html={name}.html")
    if first.status == REFUSED:
        shell.expect(is_changed, "an unchanged history is refused", first)
        return
    if not first.json:
        shell.expect(shell.broken, "a check has no result", first)
        return
    shown = first.json["outcome"], outcome_of_page(shell.folder / f"{name}.html")
    is_same = {*map(STATUSES.get, shown)} == {first.status}
    shell.expect(is_same, "the outputs of a check differ", first, f"{shown}, {first.status}")
    shell.expect(run.flaw or is_changed or first.status != FAILED, "a valid history fails", first)
    is_strict = first.json["consistency"] in ("linearizable", "mdl")
    if run.workload in REGISTERS and is_strict and (read := history.wrong_read()):
        shell.expect(first.status != PASSED, "a wrong read passes", first, str(read))
    Again(shell, name, options, first, random).ask()


def _change(run, history, random):
    """Return whether a valid history may have become invalid."""
    keys = [*history.by_key()]
    if run.workload not in SHARED_BY_KEYS and None not in keys and random.random() < 0.75:
        history.keep(random.sample(keys, min(len(keys), random.choice((1, 1, 2, 4)))))
    planted = (histories.lose_write,) * 2 if run.workload in REGISTERS else ()
    changes = random.sample((*CHANGES, *planted), random.choice((0, 1, 1, 2)))
    for change in changes:
        change(history, random)
    if random.random() < 0.4:
        histories.forget_outcomes(history, random)
    return bool(changes)


@dataclass
class Again:
    """The other ways to ask what `first` has answered."""

    shell: Shell
    name: str
    options: list[str]
    first: Answer
    random: Random

    @property
    def file(self):
        return f"{self.name}.jsonl"

    def ask(self):
        guarantee = self.first.json["consistency"]
        ways = [self.text, self.text, self.stats, self.converted, self.accepting, self.deadline]
        if guarantee in ("linearizable", *LEVELS):
            ways += [self.certificate] * 2
        if "--trust-stamps" not in self.options:
            ways += [self.report]
            ways += [self.engine, self.weaker] if guarantee == "linearizable" else []
        self.random.choice(ways)()

    def check(self, *options):
        return self.shell.gong("check", self.file, *self.options, *options)

    def expect_same(self, other, *, may_be_undecided=False):
        """The time limit can always leave one of the two undecided."""
        statuses = {other.status, self.first.status}
        is_limited = "hard_keys" in self.first.json or "time limit" in other.out
        if may_be_undecided or is_limited:
            statuses.discard(UNDECIDED)
        self.shell.expect(len(statuses) <= 1, "two checks of one history differ", other)

    def text(self):
        self.expect_same(self.check(*self.random.choice(((), ("--verbose",)))))

    def engine(self):
        self.expect_same(self.check("--engine=native", "--time-limit=5"), may_be_undecided=True)

    def weaker(self):
        both = "--consistency=sequential,linearizable"
        self.expect_same(
            self.shell.gong("check", self.file, CHECK_LIMIT, both), may_be_undecided=True
        )

    def converted(self):
        to, file = self.random.choice(("cbor", "gong", "operations", "jepsen-edn")), "converted"
        (self.shell.folder / file).unlink(missing_ok=True)
        if self.shell.gong("convert", self.file, file, f"--to={to}").status == 0:
            header = [f"--{field}={self.first.json[field]}" for field in ("model", "consistency")]
            options = self.options if to in ("cbor", "gong") else header + self.options
            other = self.shell.gong("check", file, *options)
            self.expect_same(other, may_be_undecided=True)

    def certificate(self):
        proof = f"{self.name}.proof"
        if self.first.json["model"] == "mvcc-kv":
            return  # it has no certificates
        self.expect_same(self.check(f"--certificate={proof}"))
        if (self.shell.folder / proof).exists():
            verified = self.shell.gong("verify", self.file, proof)
            self.shell.expect(verified.status in (0, 2), "a certificate is rejected", verified)

    def accepting(self):
        other = self.check("--known-failure=stale read")
        is_worse = (self.first.status, other.status) == (PASSED, FAILED)
        self.shell.expect(not is_worse, "a declaration fails a valid history", other)

    def deadline(self):
        other = self.check("--effect-within=1", "--html=deadline.html")
        is_better = (self.first.status, other.status) == (FAILED, PASSED)
        self.shell.expect(not is_better, "a deadline passes an invalid history", other)

    def report(self):
        page = self.shell.folder / f"{self.name}.html"
        page.unlink(missing_ok=True)
        other = self.shell.gong("report", self.file, *self.options)
        if self.shell.expect(other.status == 0, "report does not succeed", other):
            shown = outcome_of_page(page)
            self.shell.expect(
                shown == self.first.json["outcome"], "a page differs", other, str(shown)
            )

    def stats(self):
        other = self.shell.gong("stats", self.file, "--json", "--html=stats.html")
        if self.shell.expect(other.status == 0, "stats does not succeed", other):
            agree(self.shell, other, other.json["histories"][0], self.first.json, COUNTS)

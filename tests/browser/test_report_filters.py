"""The timeline's filters, and the address that keeps them."""

import pytest

from gong.harness.report import write_run_report
from gong.harness.report.history_page import write_report
from gong.history import load
from tests.browser.sample import write_sample
from tests.support.harness.jepsen_histories import history_of, operation

pytestmark = pytest.mark.browser

ROOT = "document.documentElement.dataset"
CLIENTS = 20


@pytest.fixture(scope="module")
def page(tmp_path_factory):
    return write_run_report(write_sample(tmp_path_factory.mktemp("run"), 2000))


def click(hands, selector):
    hands.look(f"document.querySelector('{selector}').click()")


def shown(hands):
    return int(hands.look(f"{ROOT}.shown"))


def reload_at_rest(hands):
    hands.look("new Promise(done => setTimeout(done, 300))")  # the address follows after 150 ms
    hands.load("Page.reload")


def test_a_client_and_a_node_can_be_chosen_and_survive_a_reload(chromium, page):
    operations = load(page.with_name("history.jsonl")).operations
    hands = chromium.open(page, "#rows=process")
    hands.type_into("node", "n4")
    assert shown(hands) == sum(each.node == "n4" for each in operations)
    hands.type_into("process", "client 3")
    of_client = [each for each in operations if each.process % CLIENTS == 3]
    assert shown(hands) == len(of_client)
    hands.type_into("key", "k1")
    click(hands, 'input[data-outcome="1"]')
    expected = sum(each.key == "k1" and each.outcome != "fail" for each in of_client)
    assert shown(hands) == expected > 0
    reload_at_rest(hands)
    assert shown(hands) == expected
    boxes = "[...document.querySelectorAll('input[type=search]')]"
    assert hands.look(f"{boxes}.map(box => box.value)") == ["k1", "client 3", "n4"]


def test_a_link_to_an_unknown_node_says_so(chromium, page):
    document = chromium.open(page, "#node=<b>n9").document()
    assert document.text["unmatched-reason"] == "This page has no node <b>n9."


def test_a_filter_that_matches_nothing_says_so(chromium, page):
    hands = chromium.open(page, "#rows=process")
    assert hands.texts("#unmatched") == []
    hands.type_into("key", "k17")
    assert (shown(hands), hands.texts("#unmatched-reason")) == (0, ["This page has no key k17."])
    hands.type_into("key", 'key "k1"')
    assert (shown(hands) > 0, hands.texts("#unmatched")) == (True, [])
    hands.type_into("process", "0")
    hands.type_into("node", "n2")
    assert hands.texts("#unmatched-reason") == [
        "No operation on this page matches key k1, process 0 and node n2."
    ]
    click(hands, "[data-command=clear-filters]")
    assert (shown(hands), hands.texts("#unmatched")) == (2000, [])


def test_a_filter_that_matches_only_at_other_times_says_so(chromium, page):
    hands = chromium.open(page, "#from=0&to=1")
    last = max(each.process for each in load(page.with_name("history.jsonl")).operations)
    hands.type_into("process", str(last))
    assert hands.texts("#count")[0].endswith("1 row, none in this period")
    click(hands, "[data-command=fit]")
    assert hands.texts("#count")[0].endswith("1 row")


@pytest.mark.parametrize("prefix", ["", "process "])
def test_a_process_can_be_typed_as_the_explanation_names_it(chromium, page, prefix):
    operations = load(page.with_name("history.jsonl")).operations
    late = next(each for each in operations if each.process > CLIENTS)
    hands = chromium.open(page, f"#op={late.index}")
    hands.type_into("process", f"{prefix}{late.process}")
    expected = [str(sum(each.process == late.process for each in operations)), str(late.index)]
    assert hands.look(f"[{ROOT}.shown, {ROOT}.selected]") == expected
    reload_at_rest(hands)
    assert hands.look(f"[{ROOT}.shown, {ROOT}.selected]") == expected


def test_transactions_can_be_filtered_by_key(chromium, tmp_path):
    steps = ("[[:append 1 1] [:append 2 1]]", "[[:append 2 2]]", "[[:r 3 []] [:r 2 [1 2]]]")
    history = history_of(*(operation(10 * n, "txn", each) for n, each in enumerate(steps)))
    write_report(tmp_path / "page.html", history, "txn-list-append")
    hands = chromium.open(tmp_path / "page.html", "#op=0")
    assert "1, 2" in hands.texts("#facts dd")
    for key, count in (("1", 1), ("2", 3)):
        hands.press("k")
        assert (hands.look("key.value"), shown(hands)) == (key, count)
    hands.type_into("key", "3")
    assert (hands.look("key.checkVisibility()"), shown(hands)) == (True, 1)


@pytest.mark.parametrize("is_chosen", [False, True])
def test_fit_does_the_same_in_a_shared_view(chromium, page, is_chosen):
    hands = chromium.open(page)
    hands.press("k" if is_chosen else "n")
    hands.press("+")
    link = hands.look("new Promise(done => setTimeout(() => done(location.hash), 300))")
    hands.press("0")
    fitted = hands.look(f"[{ROOT}.shown, {ROOT}.drawn]")
    assert (fitted[0] != "2000") == is_chosen
    chromium.open(page, link).press("0")
    assert hands.look(f"[{ROOT}.shown, {ROOT}.drawn]") == fitted


def test_fit_clears_only_a_key_that_the_page_has_chosen(chromium, page):
    hands = chromium.open(page)
    of_key = shown(hands)
    click(hands, "[data-command=fit]")
    assert of_key < shown(hands) == 2000
    click(hands, "[data-command=only-key]")
    click(hands, "[data-command=fit]")
    assert shown(hands) == of_key


@pytest.mark.parametrize("field", ["key", "process", "node"])
def test_the_details_close_when_a_filter_hides_their_operation(chromium, page, field):
    own = str(getattr(load(page.with_name("history.jsonl")).operations[17], field))
    other = next(each for each in (own[:-1] + "1", own[:-1] + "2") if each != own)
    hands = chromium.open(page, f"#op=17&{field}={own}")
    assert hands.look(f"{ROOT}.selected") == "17"
    hands.type_into(field, other)
    assert hands.look(f"[{ROOT}.selected, facts.textContent]") == ["", ""]


def test_the_counterexample_is_shown_despite_the_filters(chromium, page):
    culprit = chromium.open(page).look(f"{ROOT}.selected")
    hands = chromium.open(page, "#client=0&node=n2&hide=ok")
    assert shown(hands) == 0
    click(hands, "[data-command=counterexample]")
    assert hands.look(f"{ROOT}.selected") == culprit


def test_the_chosen_latencies_stay_chosen(chromium, page):
    hands = chromium.open(page, "#rows=process")
    click(hands, "input[data-series]")
    chart = hands.look("latency.toDataURL()")
    reload_at_rest(hands)
    boxes = "[...document.querySelectorAll('input[data-series]')]"
    assert hands.look(f"{boxes}.map(box => box.checked)") == [False, True, True]
    assert hands.look("latency.toDataURL()") == chart

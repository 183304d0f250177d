"""The timeline's filters, and the address that keeps them."""

import pytest

from gong.harness.report import write_run_report
from gong.history import load
from tests.browser.sample import write_sample

pytestmark = pytest.mark.browser

ROOT = "document.documentElement.dataset"
CLIENTS = 20


@pytest.fixture(scope="module")
def page(tmp_path_factory):
    return write_run_report(write_sample(tmp_path_factory.mktemp("run"), 2000))


def type_into(hands, identity, text):
    hands.look(f"document.getElementById('{identity}').focus()")
    for character in text:
        hands.press(character)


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
    type_into(hands, "node", "n4")
    assert shown(hands) == sum(each.node == "n4" for each in operations)
    type_into(hands, "client", "3")
    of_client = [each for each in operations if each.process % CLIENTS == 3]
    assert shown(hands) == len(of_client)
    type_into(hands, "key", "k1")
    click(hands, 'input[data-outcome="1"]')
    expected = sum(each.key == "k1" and each.outcome != "fail" for each in of_client)
    assert shown(hands) == expected > 0
    reload_at_rest(hands)
    assert shown(hands) == expected
    boxes = "[...document.querySelectorAll('input[type=search]')]"
    assert hands.look(f"{boxes}.map(box => box.value)") == ["k1", "3", "n4"]


def test_a_link_to_an_unknown_node_says_so(chromium, page):
    document = chromium.open(page, "#node=<b>n9").document()
    assert document.text["missing"] == "This page has no node <b>n9."


def test_fit_clears_only_a_key_that_the_page_has_chosen(chromium, page):
    hands = chromium.open(page)
    of_key = shown(hands)
    click(hands, "[data-command=fit]")
    assert of_key < shown(hands) == 2000
    click(hands, "[data-command=only-key]")
    click(hands, "[data-command=fit]")
    assert shown(hands) == of_key


@pytest.mark.parametrize("field", ["key", "client", "node"])
def test_the_details_close_when_a_filter_hides_their_operation(chromium, page, field):
    operation = load(page.with_name("history.jsonl")).operations[17]
    own = {"key": operation.key, "client": str(operation.process), "node": operation.node}[field]
    other = next(each for each in (own[:-1] + "1", own[:-1] + "2") if each != own)
    hands = chromium.open(page, f"#op=17&{field}={own}")
    assert hands.look(f"{ROOT}.selected") == "17"
    hands.look(f"document.getElementById('{field}').value = ''")
    type_into(hands, field, other)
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

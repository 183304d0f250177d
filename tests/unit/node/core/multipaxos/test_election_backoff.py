"""Election backoff: the time limit for campaigns grows when one fails, and shrinks again later."""

from gong.node.core.multipaxos.election_backoff import FACTOR_MAX, ElectionBackoff


def test_the_backoff_doubles_with_each_failed_campaign_up_to_a_bound() -> None:
    backoff = ElectionBackoff(10)
    seen = []
    for now in range(0, 800, 100):
        backoff.begin(now)
        backoff.fail()
        seen.append(backoff.ticks)
    assert seen == [20, 40, 80, 160, 320, 320, 320, 320]
    assert backoff.factor == FACTOR_MAX


def test_a_leader_timeout_does_not_count_as_a_failed_campaign() -> None:
    backoff = ElectionBackoff(10)
    assert not backoff.fail()
    backoff.begin(5)
    assert backoff.fail()
    assert not backoff.fail(), "one campaign fails once"
    assert backoff.ticks == 20


def test_a_campaign_that_ends_in_time_shows_how_much_is_needed() -> None:
    backoff = ElectionBackoff(10)
    for now in (0, 100, 200, 300, 400):
        backoff.begin(now)
        backoff.fail()
    assert backoff.ticks == 320
    backoff.begin(500)
    assert backoff.lead(545)
    assert backoff.ticks == 160, "more than twice what it took"
    backoff.begin(600)
    assert backoff.lead(601)
    assert backoff.ticks == 10


def test_the_backoff_shrinks_while_there_is_a_leader() -> None:
    backoff = ElectionBackoff(10)
    for now in (0, 100):
        backoff.begin(now)
        backoff.fail()
    backoff.begin(200)
    assert not backoff.lead(230)
    shrinks_at = [now for now in range(231, 2000) if backoff.lead(now)]
    assert shrinks_at == [230 + 8 * 40, 230 + 8 * 40 + 8 * 20]
    assert backoff.ticks == 10

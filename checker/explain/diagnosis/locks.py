"""Diagnoses locks by counting acquires and releases."""

lazy from gong.checker.explain import findings
lazy from gong.checker.explain.diagnosis.case import Case, end
lazy from gong.checker.explain.findings import Finding
lazy from gong.history import Operation


def diagnose(case: Case, culprit: Operation) -> Finding | None:
    """Check whether more acquires had succeeded, by the end of `culprit`, than the releases allow."""
    if culprit.f != "acquire":  # this saves a pass through the history
        return None
    acquires = sorted((o for o in case.changes("acquire") if end(o) <= end(culprit)), key=end)
    if not acquires or acquires[-1] is not culprit:
        return None
    if culprit.session is not None:  # `part` may hold only some sessions, so counts would mislead
        return _still_held(case, culprit, acquires)
    releases = sum(o.call < end(culprit) for o in case.changes("release"))
    was_held = case.model.initial == "held"
    if len(acquires) + was_held - releases < 2:
        return None
    previous = case.optional(acquires[-2] if len(acquires) > 1 else None)
    return findings.TooManyHolders(
        case.mention(culprit), previous, len(acquires), releases, was_held
    )


def _still_held(case: Case, culprit: Operation, acquires: list[Operation]) -> Finding | None:
    """Find an earlier acquire whose session cannot have released the lock before `culprit` got it."""
    released: dict[int | str | None, float] = {}
    for release in case.changes("release"):
        if release.call < end(culprit):
            released[release.session] = max(released.get(release.session, -1), end(release))
    for before in reversed(acquires):
        if end(before) < culprit.call and released.get(before.session, -1) < before.call:
            return findings.NothingBetween(
                case.mention(culprit), case.mention(before), findings.Lock(), needs_up=False
            )
    return None

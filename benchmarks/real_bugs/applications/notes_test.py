"""Every note that is saved is stored, and a request for a note never returns anything else."""

import gong


class Notes(gong.StackClient):
    def save(self, note_id):
        self.api.put(f"/notes/{note_id}")

    def fetch(self, note_id):
        return self.api.get(f"/notes/{note_id}").json()

    def notes(self):
        return self.redis.command("SMEMBERS", "notes")


def next_request(context):
    if context.serial % 2:
        return gong.Request("save", value=context.serial)
    return gong.Request("fetch", value=context.random.randrange(context.serial + 1))


def responses_match_requests(history):
    for each in history.operations:
        is_fetched = each.f == "fetch" and each.outcome is gong.Outcome.OK
        if is_fetched and each.output not in (None, f"note {each.value}"):
            yield each, f"it returned {each.output!r} instead of its note"


notes = gong.Stack(
    redis=gong.Redis(),
    api=gong.Service(
        "node notes.js", env={"HOST": "{host}", "PORT": "{port}", "REDIS_URL": "{redis.url}"}
    ),
    client=Notes,
)
invariants = [responses_match_requests, gong.at_least_once("save", "notes")]
test = gong.Test(notes, gong.Workload(next_request, invariants=invariants))

"""Talk to a client program whose responses are fixed, and which records gong's requests."""

from contextlib import closing

import gong

PROGRAM = """
echo '{"methods": ["get", "put"]}'
for response in '{"id": 1, "result": null}' '{"id": 2, "result": "v"}' \
  '{"id": 3, "error": "busy", "definite": true}' '{"id": 4, "error": "lost"}'; do
  read -r request; echo "$request" >> requests.jsonl; echo "$response"
done
"""

with closing(gong.ProgramClient(["sh", "-c", PROGRAM], timeout_s=60)) as client:
    results = [client.put("k", "v"), client.get("k")]
    for _ in range(2):
        try:
            client.get("k")
        except Exception as error:
            results.append(type(error).__name__)
assert results == [None, "v", "NotExecuted", "RemoteError"], results

"""The engine for objects whose writes return a version, such as `versioned-kv` and `offset-log`.

`versions` indexes a history by version, `order` builds a linearization from that index, and `anomalies` looks
for a contradiction in it. `engine` runs them. Both take O(n log n) time. If neither succeeds, the general
search decides.
"""

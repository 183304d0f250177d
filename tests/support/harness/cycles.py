"""Histories whose transactions form a cycle."""


def ring(keys: list) -> dict:
    """Return a verdict in which each transaction reads one key and appends to the one before."""
    count = len(keys)
    transactions = [
        {
            "operation": n,
            "label": f"T{n}",
            "process": n,
            "outcome": "ok",
            "micro_operations": [
                ["r", keys[n], list(range(100))],
                [":read", "other"],
                ["append", keys[n - 1], 100],
            ],
        }
        for n in reversed(range(count))
    ]
    cycle = [
        {
            "from": n,
            "to": (n + 1) % count,
            "kind": "rw",
            "key": keys[n],
            "reason": f"{keys[n]} " * 90,
        }
        for n in range(count)
    ]
    anomaly = {"name": "G2-item", "transactions": transactions, "cycle": cycle, "summary": ""}
    return {"anomalies": [anomaly, anomaly], "anomaly_counts": {"G2-item": 2}}

"""Analyses that run after a verdict, and add to its report.

`damage` and `lost_writes` say which writes were lost. `final_reads` and `final_state` find those that the final reads miss.
`other_keys` counts the keys with a violation, `weaker_orders` tries sequential consistency, and `key_orders`
finds the orders that a report draws.
"""

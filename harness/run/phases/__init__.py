"""What happens while a system runs: its start, the load, the recovery and the final reads.

Start with `adapter`, whose phases `gong.harness.run.runner` calls in order.
"""

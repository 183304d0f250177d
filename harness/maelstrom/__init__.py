"""Run `gong maelstrom test`. `exercise` runs a workload, and `results` checks it."""

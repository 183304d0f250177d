"""Write a first test from a command, a write and a read, for `gong init`.

`command` and `requests` translate the user's templates, whose syntax is in `placeholders`. `trial`
starts the cluster and collects its replies through a `probe`. `refusals` stops a majority, `changes`
tries deletes and compare-and-sets, and `roles` studies the logs. `patterns` generalizes the replies,
and `source` spells the `lessons` out in a file. A run of that file learns nothing, and uses nothing of
this package.
"""

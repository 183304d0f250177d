"""The live search, which finds the order of an easy history before the other searches start.

With few clients, a search seldom has to go back. This one therefore calls the methods on one live object, and
neither copies nor compares it at each step. It places each operation as late as it can, and repairs the order where a
result does not fit. Start with `search`.

It only finds orders. If it gives up, nothing has been proved, but a violation is probably at that response.
`gong.checker.linearizability.user_models.provers.nearby` looks for one there.
"""

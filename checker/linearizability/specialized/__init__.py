"""The Python engines, each specialized for one kind of object.

An engine receives the operations of one key and either decides them or declines.
`gong.checker.models.built_in` lists the engines of each model. A key that all of them decline goes to
`gong.checker.linearizability.search.general`.
Start with `gong.checker.linearizability.key_engine`, and then read `blocks` and `toggles`.
"""

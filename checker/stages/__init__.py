"""The stages of a check, which `gong.checker.pipeline` runs in turn.

Most histories are decided on columns. The Python engines, the searches and the shrinker are a hundred
more modules, which are imported only when a history needs them.
"""

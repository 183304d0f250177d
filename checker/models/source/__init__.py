"""What gong learns from the source of a user's `step`.

`comparisons` runs `step` to see what it compares, which only guides and explains. The other modules prove
facts about it: `tracing` runs it on a symbolic state and returns `terms`, `views` reduces those to one part of
the state, and `projection` is the model of that part. `agreement` compares that model with `step`. `flat_classes` lets the methods of
some classes take the place of `step`.
`keys` and `fields` prove what an action touches and what its result shows, from the traces of `families`.
Both ways of running it rest on `gong.checker.support.rewriting`.

Three rules keep a bug in the tracer from convicting a correct history. It follows only what `constructs` lists,
`agreement` must find no difference, and the verifier must derive the part again and confirm the violation.
"""

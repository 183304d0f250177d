"""Everything that keeps the names of earlier releases working. New code needs none of it.

`moved_modules` and `renamed` are the tables, and `old_names` is the import hook that reads them.
`old_members` has the old attributes of classes, and `old_nemeses` the fault interface of 0.1.0.
"""

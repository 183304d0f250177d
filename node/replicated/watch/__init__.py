"""Notice data that the methods of a replicated class leave outside the instance.

reach        finds the variables that the methods can reach, and names those that have changed
contents     records what a value contains, and compares it with that later
results      does the same for each result of a cached function, from the moment of its return
imports      reports a module that is imported after the watch has begun
code_names   reads from bytecode which variables, attributes and modules a function names
bookkeeping  lists what libraries change for their own purposes
"""

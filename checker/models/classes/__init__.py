"""An ordinary mutable class as a model.

`model` calls the methods. `snapshots` turns the object into a state and back, `calls` turns an operation
into arguments, `binding` does so for a recorded call, and `results` gives a result the form in which the history stores it.
"""

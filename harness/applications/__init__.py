"""Test an application that consists of services. A run of replicas imports nothing of this package.

`stack` describes and starts the services, and `run` adds their phases and checks to a run. `episodes`
plans their faults, and `recipes` has the kinds of run that a search tries.
`antithesis` runs the test templates of a Compose file as such a stack.
"""

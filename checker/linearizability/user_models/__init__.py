"""The searches for a model that a user wrote, as a class or with a `step`. Start with `schedule`."""

"""A user's `gong.Test`, and the two ways in which it reaches a process: by name or as a pickle."""

"""The public names, flags and stored formats of released versions keep working."""

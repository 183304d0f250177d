"""A key-value server on hashicorp/raft, with snapshots, sessions and membership changes."""

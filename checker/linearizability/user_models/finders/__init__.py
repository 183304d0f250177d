"""Searches that yield an order or a suspect. Each order is replayed, so a finder cannot cause a wrong verdict."""

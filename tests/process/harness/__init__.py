"""Process tests of `gong.harness`, which run for every commit: the group `harness`."""

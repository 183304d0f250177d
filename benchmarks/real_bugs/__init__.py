"""Search releases with published bugs, and the releases that have fixed them."""

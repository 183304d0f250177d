"""Small servers and applications that the tests start, and their adapters."""

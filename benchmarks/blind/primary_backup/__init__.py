"""The server of the third blind set. If you are changing the search, do not read these files."""

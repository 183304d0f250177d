"""The server of the second blind set. If you are changing the search, do not read these files."""

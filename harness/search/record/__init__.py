"""The record of a search, which says what it has covered, and from which a later search continues.

Start with `contents.py`. `reached.py` reads what one run has covered, `recorder.py` keeps the files
up to date during a search, and `page.py` renders the page.
"""

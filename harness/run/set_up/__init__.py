"""Set an application up once, and give its files to later runs in virtual time.

Start with `reuse`. `producing` performs the runs that create and try the files, `sources` notices when
they are out of date, and `cache` keeps them between commands. For any kind of system, `installing`
supplies the nodes' initial data.
"""

"""Follow the calls between the services of an application, as they pass the network's proxies.

Start with `tracking`, which learns the calls and stops a connection at a wanted one. `names` and
`responses` classify them, and `journal` records them for the report.
"""

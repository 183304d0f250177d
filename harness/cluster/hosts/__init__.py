"""Run the nodes of an adapter on other machines, as `gong run --hosts` does.

    gong ──pipes──▶ ssh, or another transport ──▶ sh with `supervisor.sh` ──▶ server

Each node has one connection, which lasts for the whole run. The clients stay in gong's process.

| module | job |
|---|---|
| `transport` | parses host names, and builds the command that starts a shell on a host |
| `shell` | sends requests to that shell, receives the server's log, and detects a lost host |
| `supervisor.sh` | starts and signals the server, and cleans up when gong finishes or disappears |
| `host` | finds out a host's address, its used ports and whether it can partition |
| `network` | connects to all hosts, and cuts links with nftables |
| `files` | copies a node's files, and translates local paths |
| `server` | implements `gong.harness.cluster.servers.Server` |
| `requirements` | says which adapters and faults are possible on other machines |
"""

"""Stand-ins for the services outside an application, which record what it sends to them.

Each is a node, whose program appends a line of JSON to a file before it responds. The programs
import nothing of gong, so that they start quickly.
"""

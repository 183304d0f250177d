"""A store of counters, and a worker that charges each order under a lock with a lease.

The worker is correct if it gives its charge a key. Otherwise it charges an order twice if it is
interrupted between the charge and marking the order as done.
"""

import os
import socket
import socketserver
import sys
import threading  # noqa: TID251 - an ordinary server
import time

open_orders, charges, locks, mutex = [], [], {}, threading.Lock()


def execute(command, order=""):
    match command:
        case "ORDER":
            open_orders.append(order)
        case "GET":
            return " ".join(open_orders if order == "open" else charges)
        case "LOCK" if locks.get(order, 0) < time.monotonic():
            locks[order] = time.monotonic() + 1
            return "locked"
        case "CHARGE" | "UPSERT" if command == "CHARGE" or order not in charges:
            charges.append(order)
        case "DONE" if order in open_orders:
            open_orders.remove(order)
    return ""


class Store(socketserver.StreamRequestHandler):
    def handle(self):
        for line in self.rfile:
            with mutex:
                response = execute(*line.decode().split())
            self.wfile.write(f"{response}\n".encode())


def ask(address, request):
    host, port = address.split(":")
    with socket.create_connection((host, int(port)), 30) as connection:
        connection.sendall(f"{request}\n".encode())
        if not (line := connection.makefile().readline()):
            raise ConnectionResetError
        return line.split()


def work(address):
    for order in ask(address, "GET open"):
        if ask(address, f"LOCK {order}") and order in ask(address, "GET open"):
            ask(address, f"{os.environ['CHARGE']} {order}")
            ask(address, f"DONE {order}")


if __name__ == "__main__":
    if sys.argv[1] == "store":
        socketserver.ThreadingTCPServer.allow_reuse_address = True
        socketserver.ThreadingTCPServer(("127.0.0.1", int(sys.argv[2])), Store).serve_forever()
    while True:
        try:
            work(sys.argv[2])
        except ConnectionError as error:
            sys.stderr.write(f"trying again after {error!r}\n")
        time.sleep(0.2)

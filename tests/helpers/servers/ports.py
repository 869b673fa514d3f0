"""Ports on loopback that no other process can get by chance."""

import atexit
import socket


def bound_socket(address="127.0.0.1", port=0):
    """A socket that holds a port without listening."""
    bound = socket.socket()
    bound.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    bound.bind((address, port))
    return bound


def reserved_port(address="127.0.0.1"):
    """A port that refuses connections until a test starts a server on it, which must set ``SO_REUSEADDR``.

    A socket stays bound to it, without listening, until the process ends. So the kernel gives it to nobody who asks for
    any free port, as the tests of other workers do all the time.
    """
    reservation = bound_socket(address)
    atexit.register(reservation.close)
    return reservation.getsockname()[1]

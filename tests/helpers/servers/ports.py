"""Ports on loopback that no other process can get by chance."""

import socket

_reservations = []


def reserved_port(address="127.0.0.1"):
    """A port that refuses connections until a test starts a server on it, which must set ``SO_REUSEADDR``.

    A socket stays bound to it, without listening, until the process ends. So the kernel gives it to nobody who asks for
    any free port, as the tests of other workers do all the time.
    """
    reservation = socket.socket()
    reservation.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    reservation.bind((address, 0))
    _reservations.append(reservation)
    return reservation.getsockname()[1]

"""A prober. It watches any server that greets its clients, such as one for SSH or FTP."""

import socket

from blackstart import Options, ProbeFailed, Prober


class BannerOptions(Options):
    begins: str


class Banner(Prober):
    """HOST:PORT of a server whose greeting must begin with a text."""

    name = "acme.banner"
    takes = BannerOptions

    def probe(self, timeout_s):
        host, _, port = self.target.rpartition(":")
        with socket.create_connection((host, int(port)), timeout_s) as connection:
            greeting = connection.makefile("rb").readline(1000).decode(errors="replace")
        if not greeting.startswith(self.options.begins):
            raise ProbeFailed(f"its greeting does not begin with {self.options.begins}")

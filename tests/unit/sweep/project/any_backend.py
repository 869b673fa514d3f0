"""A test that the suite of each backend inherits."""

import shop


class Reserving:
    def test_reserve(self, blackstart):
        reserved = shop.reserve(shop.create(blackstart.resource()), "a")
        print("reserved:", reserved)
        assert reserved

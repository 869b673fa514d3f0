"""Tests that are affected by the first pass of a sweep with a time limit."""

from pathlib import Path

import pytest
import shop

REGISTERED = []


def test_once():
    assert not REGISTERED
    REGISTERED.append("a class")


def test_warm():
    REGISTERED.append("a cache")
    assert REGISTERED.count("a cache") > 1


def test_failing():
    raise AssertionError


def test_later(blackstart):
    Path("reached").touch()
    shop.log(shop.create(blackstart.resource()))


@pytest.mark.blackstart_sweep(skip=True)
@pytest.mark.xfail(strict=True)
def test_mended():
    assert shop.log

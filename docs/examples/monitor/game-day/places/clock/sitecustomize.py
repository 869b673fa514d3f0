"""Lets Python sleep under libfaketime 0.9.10, which makes ``time.sleep`` fail with EINVAL from Python 3.11 on."""

import select
import time

time.sleep = lambda seconds: select.select([], [], [], seconds)

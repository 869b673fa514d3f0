"""With this folder in ``PYTHONPATH``, Python sends all that Apprise requests to the mock at ``MOCK_SERVICES``."""

import os
from urllib.parse import urlsplit

from requests.adapters import HTTPAdapter

send = HTTPAdapter.send


def send_to_mock(adapter, request, **options):
    address = urlsplit(request.url)
    request.url = f"{os.environ['MOCK_SERVICES']}/{address.hostname}{address.path}"
    return send(adapter, request, **{**options, "proxies": {}})


HTTPAdapter.send = send_to_mock

"""The control plane's part in change streams: their lifecycle, and the requests that list and describe them."""

"""Canaries: clients that probe services continuously, and the alarms on their results.

:mod:`.orders` says what to probe, :mod:`.driver` is the process that does it, and :mod:`.fleet` manages those
processes. :mod:`.page` requests a URL. A :mod:`.writer` writes to a :mod:`.store` (a journey or a client), keeps each
write in its :mod:`.write_log`, and has :mod:`.rechecks` read a sample of them again later. :mod:`.dynamodb` probes a
DynamoDB endpoint. :mod:`.alarms` judges the probes, and :mod:`.monitor` runs all this for months.
"""

"""Canaries in several places that report to one monitor, which pages when they agree.

A place sends two things. Its results of the last second are votes, by which the monitor's alarms go; they are never
sent twice. Its records wait on its disk until the monitor has stored them, and the monitor's history is worked out from
these alone. So it does not matter to the history when a record arrives, or how often.
"""

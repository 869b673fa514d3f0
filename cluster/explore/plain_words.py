"""Explanations of findings for database users who do not know its protocols."""

from __future__ import annotations

from typing import Final

PLAIN_WORDS: Final = {
    "one-leader-per-ballot": "Two machines were in charge of the same data at once: each could accept writes that the "
    "other never sees.",
    "one-value-per-slot": "Copies of the same data disagree for ever about one write: readers get different answers.",
    "no-committed-entry-lost": "A machine took charge without everything that was already saved: a confirmed write can "
    "disappear.",
    "leases-exclusive": "A machine went on answering after another had taken over from it: readers can get old values.",
    "applied-states-equal": "Copies that have seen the same writes hold different data.",
    "acknowledged-is-durable-on-a-quorum": "A write was confirmed before enough disks had it: a power cut can lose it.",
    "durable-before-spoken": "A machine sent a vote before saving it to disk: after a power cut it may contradict it.",
    "no-vote-by-an-amnesiac": "A machine that had forgotten what it agreed to went on voting: a confirmed write can be "
    "lost.",
    "configurations-overlap": "While the machines that keep a copy were exchanged, the old ones and the new ones could "
    "decide without each other: a confirmed write can be lost.",
    "log-replicas-never-lead": "A machine that keeps only a journal of the data, not the data, was put in charge.",
    "relieved-by-who-has-the-log": "Spare copies of the latest writes were given up before the machine that "
    "lacked them had them.",
    "successor-has-the-log": "A machine put another one in charge that did not have all writes yet.",
    "peers-asked-before-an-election": "A machine tried to take charge without asking the others whether that "
    "was needed: writes stop for a moment although nothing was wrong.",
    "one-group-per-key": "While data was divided in two, the same items were kept in two places: a write to one of "
    "them is lost.",
    "transactions-whole": "A transaction happened in part: some of its writes are there, others are not.",
    "progress": "The faults were over, and still the database did not accept writes again.",
    "recovery": "The faults were over, and still some data had fewer copies than it should.",
    "quiet": "The faults were over, and still work from before them was left undone.",
    "node-bug": "A machine's program failed with an error that nobody had foreseen.",
    "protocol-assertion": "A machine found itself in a state that must not exist, and stopped.",
    "livelock": "The machines were busy for ever without getting anywhere.",
    "replicas-agree": "Copies of the same data are not the same.",
    "tables": "A table that was made is missing, or one that was deleted is still there.",
    "expiry": "An item was deleted that had not expired, or one that had stayed.",
    "restored": "After the loss of all disks, a table did not come back from the backup as it was.",
    "durability": "A write that was confirmed is gone.",
    "linearizability": "A read that must see the latest write saw an older one, or a write took effect twice.",
    "eventual_reads": "A read saw something that nobody wrote.",
    "transactions": "Transactions mixed: one saw half of another, or their order does not fit what people saw.",
    "indexes": "An index lists items that its table does not have so, or leaves some out.",
    "archive_agrees": "The backup of the log gives other data than the database holds.",
    "restores": "A table that was restored to an earlier moment is not as it was then.",
    "secrecy": "Items of an encrypted table could be read without its key, or although the key was disabled.",
    "stream": "Those who follow a table's changes missed one, got one twice, or got them in the wrong order.",
    "regions": "Two regions ended with different data, or with an older write in place of a later one.",
    "readers-first": "During an upgrade, a machine said something that those with the old program cannot understand.",
    "api": "A query, scan, batch or statement returned items that the table did not hold, or left some out.",
    "false-damage": "A machine threw away a good copy of the data: if the others do the same, the data is lost.",
    "one-copy": "A machine copied the same data again and again: with more data it would never catch up.",
    "archive-lag": "The faults were over, and still the backup of the log did not catch up.",
    "scrub-rate": "Background verification read more than it is allowed to, at the cost of requests.",
    "leaks": "A machine kept memory for work that had ended: in time it would run out.",
    "interference": "Requests became slow because of something that they do not depend on.",
    "undecided": "The checks could not tell whether everything was right.",
    "explorer-crashed": "Exploring itself failed: this says nothing about the database.",
    "endurance": "A full disk or a long outage stopped a machine, kept lost copies from being replaced, or held up "
    "reads and deletes.",
}


def in_plain_words(prop: str) -> str:
    """Explain a violated property in one sentence for users who do not know the protocols."""
    return PLAIN_WORDS.get(prop, "The database violated a guarantee.")

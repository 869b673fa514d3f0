"""Keeps secrets out of all that is shown, stored or sent. Standard library only, as error modules import it.

A secret is what came from a variable, or what stands where a password does. Hosts, ports and names are none.

========= =======================================================================================================
position  recognises a password by its position: in a field, a URL, a command or a container's variable
values    replaces the secrets that it is given, in each of their spellings
known     those of this process. The terminal, a run's timeline, its plan and its verdict pass through them
files     learns them from each file that is read, and gives its content back as it may be stored
commands  masks the words of a command that a person has typed
refusals  masks what a refusal quotes of a file, in which a mistake may have put a secret anywhere
========= =======================================================================================================

The monitor keeps the secrets of each endpoint apart, since it may have thousands, and masks with ``values``.
"""

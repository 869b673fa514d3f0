"""Private copies on an engine whose kernel the user's shell does not share, as with Docker Desktop or Colima.

The command is run again in a container beside the engine, the controller. That has the engine's processes, network and
devices, the project's files read-only and under their own paths, and one writable directory for the results.

Compose still runs in the user's shell, with the user's version, variables and registry logins. The controller asks for
each call over its standard input and output. When that input ends, however the user's command has ended, the
controller stops and removes its copies.

    launcher.py    the user's side
    sharing.py     which directories the controller gets
    image.py       its image
    supervisor.py  its main process
    compose.py     what stands for Compose in it
    messages.py    what the two sides tell each other
"""

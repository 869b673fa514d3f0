"""The program of the helper container: all privileged operations, on a Unix socket."""

import sys

from chaos.machines.agent.hostops import main

sys.exit(main())

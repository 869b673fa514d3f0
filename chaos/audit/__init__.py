"""The audit of a Compose project: a standard series of ordinary game days on private copies.

Its parts are layers, of which each imports only those below it:

    vm/           runs the command beside an engine in a virtual machine
    auditing/     the whole audit: repeats each experiment until its answer is known, on several copies side by side
    docker/       the private copy on Docker, which the others know only as the interface in ``copy/sandbox.py``
    discovery/    starts the first copy and looks at it
    controls/     proves that a loss would be seen
    playing/      runs one experiment as a game day, and collects its evidence
    rehearsals/   the restore and the upgrade, as actions of a game day
    restarts.py   restarts services outside any fault
    data/ load/   the copy's stores, files and workers; its routes and journeys
    judging/      turns evidence into findings, gaps and excuses
    planning/     chooses the experiments, and names what they cannot test
    copy/         the project, its storage and releases, and the interface of a private copy
    model/        what is known of a project
"""

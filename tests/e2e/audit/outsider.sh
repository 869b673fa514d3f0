#!/bin/sh
# outsider.sh PROJECT INSTALLATION LIBRARIES COMMAND...
#
# Runs a command as the user of a Mac stands to Docker's engine: without privileges, with processes, a network and
# devices of its own. Of the engine's files it has only the socket and the project's directory.
set -eu
if [ $$ != 1 ]; then
    # Private copies of the mounts would keep the disks of other tests busy for as long as the command runs.
    exec unshare --propagation slave --pid --kill-child --mount-proc --net --ipc "$0" "$@"
fi
project=$1 installation=$2 libraries=$3 group=$(stat -c %g /var/run/docker.sock)
shift 3
mount -t tmpfs none /mnt
# Any of the three may lie in a directory that is hidden below.
for kept in "$project" "$installation" "$libraries"; do
    mkdir -p "/mnt$kept" && mount --bind "$kept" "/mnt$kept"
done
touch /mnt/docker.sock /mnt/null /mnt/urandom
mount --bind /var/run/docker.sock /mnt/docker.sock
mount --bind /dev/null /mnt/null
mount --bind /dev/urandom /mnt/urandom
for hidden in /run /var/lib /sys /dev /tmp; do
    mount -t tmpfs none $hidden
done
ln -s /mnt/docker.sock /run/
ln -s /mnt/null /mnt/urandom /dev/
for kept in "$project" "$installation" "$libraries"; do
    mkdir -p "$kept" && mount --bind "/mnt$kept" "$kept"
done
cd "$project"
HOME=/tmp/home XDG_STATE_HOME=/tmp/home/state exec setpriv --reuid=4321 --regid=4321 --groups="$group" "$@"

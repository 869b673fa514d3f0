# Runs at each boot: the address that QEMU forwards to, and swap.
set -eu
ip address add 192.0.2.15/24 dev eth0
ip link set eth0 up
test -e /swap || mkswap --size 512M --file /swap
swapon /swap

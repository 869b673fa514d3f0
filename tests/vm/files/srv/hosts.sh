# Two hosts: the guest with the unit 'store', and a network namespace with the unit 'peer' and an sshd of its own.
set -eu
test -e /run/netns/peer && exit
ip netns add peer
ip link add to-peer type veth peer name eth0 netns peer
ip address add 203.0.113.1/24 dev to-peer
ip address add fd00::1/64 dev to-peer nodad
ip link set to-peer up
ip -n peer address add 203.0.113.2/24 dev eth0
ip -n peer address add fd00::2/64 dev eth0 nodad
ip -n peer link set eth0 up
systemd-run --unit=peer sleep infinity
systemd-run --unit=peer-ssh --service-type=notify nsenter --net=/run/netns/peer /usr/sbin/sshd -D -p 22 -p 7000 -o PidFile=none
mkfs.ext4 -qF /srv/data.img 64M
mount --mkdir -o loop /srv/data.img /run/data
systemctl start store

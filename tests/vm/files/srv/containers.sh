# Two containers that run the guest's own Python, each with a disk of its own.
set -eu
docker ps -aq | xargs -r docker rm --force --volumes
tar -C / -c bin lib lib64 | docker import - bare
for name in store-a store-b; do
  mkfs.ext4 -qF /srv/$name.img 64M
  disk="volume-opt=type=ext4,volume-opt=device=$(losetup --find --show /srv/$name.img)"
  docker run --detach --name $name --restart on-failure --stop-signal SIGINT --mount "dst=/run/data,$disk" \
    --volume /usr:/usr:ro --volume /srv/service.py:/service.py:ro --env-file /srv/faketime.env bare python3 -IS /service.py
  until docker logs $name | grep -q ready; do sleep 1; done
done

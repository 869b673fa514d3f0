#!/bin/sh
# Sentinel rewrites the file at a failover, so it is written only at the first start.
file=/data/redis.conf
if [ ! -s $file ]; then
  echo "protected-mode no" > $file
  case $1 in
    sentinel) printf '%s\n' "sentinel resolve-hostnames yes" "sentinel monitor main redis1 6379 2" \
      "sentinel down-after-milliseconds main 2000" "sentinel failover-timeout main 5000" ;;
    *) printf '%s\n' "appendonly yes" "appendfsync always" "repl-diskless-sync-delay 0" ;;
  esac >> $file
  [ "$1" = replica ] && echo "replicaof redis1 6379" >> $file
fi
[ "$1" = sentinel ] && exec redis-server $file --sentinel
exec redis-server $file

#!/usr/bin/env bash
# Tries the image without Docker. Follows the Dockerfile into a read-only root that has Node and its libraries but no
# shell, and runs the hosts of compose.yaml in it, each as process 1 of its namespace and without root.
# On Linux, as root, with docker-compose: npm run pack && deploy/docker/try-image.sh
set -euo pipefail
here=$(dirname "$(realpath "$0")")
instruction() { sed -n "s/^$1 //p" "$here/Dockerfile"; }
nonroot=65532:65532

if [ $# -eq 0 ]; then
  work=$(mktemp -d)
  trap 'rm -rf "$work"' EXIT
  root=$work/root
  mkdir -p "$root"/{app,dev,etc,proc,nodejs/bin}
  cp "$here/../../packed/quorate.tgz" "$root/app"
  (cd "$root/app" && sh -c "$(instruction RUN | sed "s| /data| $root/data|")")
  node=$(node -p process.execPath)
  cp "$node" "$root/nodejs/bin/node"
  ldd "$node" | grep -o '/[^ ]*' | xargs cp -L --parents -t "$root"
  printf '127.0.0.1 a\n127.0.0.2 b\n127.0.0.3 c\n' >"$root/etc/hosts"
  touch "$root/dev/null"
  # Its ports, mounts and processes end with it.
  timeout -s KILL 200 unshare --net --pid --mount-proc --kill-child "$here/try-image.sh" "$work"
  exit
fi

work=$1 root=$1/root
ip link set lo up
mount --bind -o ro "$root" "$root"
mount --bind /dev/null "$root/dev/null"
read -ra command < <({ instruction ENTRYPOINT && instruction CMD; } | tr -d '[],' | xargs)
export QUORATE_SECRET=secret-of-this-trial QUORATE_ADMIN_PASSWORD=password-of-this-trial
compose=$(docker-compose --file "$here/compose.yaml" config --format json)
environment() { # id of the host
  instruction ENV
  node -p 'Object.entries(JSON.parse(process.argv[1]).services[process.argv[2]].environment)
    .map((pair) => pair.join("=")).join(" ")' "$compose" "$1"
}
declare -A containers

start() { # name of the container, id of the host, its address
  read -ra settings < <(environment "$2" | xargs)
  mkdir -p "$work/$2" && chown $nonroot "$work/$2"
  unshare --pid --kill-child --mount-proc="$root/proc" \
    sh -c 'mount --bind "$1" "$2" && shift 2 && exec "$@"' - "$work/$2" "$root/data" \
    env -i "${settings[@]}" QUORATE_BIND="$3" \
    "$(command -v chroot)" --userspec=$nonroot "$root" "${command[@]}" >>"$work/$1.log" 2>&1 &
  containers[$1]=$!
}
stop() { # signal, name of the container; returns its exit code
  kill "-$1" $(ps -o pid= --ppid "${containers[$2]}")
  wait "${containers[$2]}"
}
ready() { curl -sf --noproxy '*' --retry 60 --retry-all-errors --retry-delay 1 -o /dev/null "http://$1:7401/readyz"; }
# As on the machine that runs Compose, the names of the hosts mean nothing to the client.
quorate() {
  node "$root/app/node_modules/quorate/bin/quorate.mjs" "$@" --connect ws://127.0.0.1:7401 \
    --user root --password-file - <<<"$QUORATE_ADMIN_PASSWORD"
}
trap 'tail -n 5 "$work"/*.log' ERR

start a a 127.0.0.1 && start b b 127.0.0.2 && start c c 127.0.0.3
for address in 127.0.0.{1,2,3}; do ready "$address"; done
for key in 1 2 3 4; do quorate put "$key" hello; done
echo 'ok: three hosts are ready and accept writes'

start second a 127.0.0.4
wait "${containers[second]}" || true
grep -q STORAGE_LOCKED "$work/second.log"
echo 'ok: a second container on the same volume is refused'

stop KILL a || true
start a a 127.0.0.1
ready 127.0.0.1
[ "$(quorate get 1)" = hello ]
echo 'ok: a host starts again after SIGKILL'

for name in a b c; do stop TERM "$name"; done
echo 'ok: SIGTERM ends each host with exit code 0'

/** The script `sluice` in a deployment: the CLI with that deployment's login, on a host that may have only Docker. */

export const LAUNCHER = `#!/bin/sh
# Runs sluice as the administrator of this deployment: from the image that .env names, or else the installed command.
set -eu
directory=$(CDPATH= cd -- "$(dirname -- "$0")" && pwd)
export SLUICE_DEPLOYMENT="$directory" SLUICE_COMMAND_CONFIG="$directory/admin.properties"
unset SLUICE_BOOTSTRAP SLUICE_PROFILE SLUICE_REGISTRY SLUICE_CONNECT SLUICE_SQL

image=
if [ -f "$directory/.env" ]; then
  image=$(sed -n 's/^[^#_[:upper:]]*SLUICE_IMAGE *= *\\([^[:space:]]*\\).*/\\1/p' "$directory/.env" | tr -d "\\"'" | tail -n 1)
fi
if [ -z "$image" ]; then
  installed=$(command -v sluice || true)
  if [ -z "$installed" ] || [ "$installed" -ef "$0" ]; then
    echo "sluice: install the sluice command, or set SLUICE_IMAGE in $directory/.env" >&2
    exit 1
  fi
  exec "$installed" "$@"
fi

# The container has neither Docker nor ssh. It writes each command for those to a file, and this loop runs it here.
relay=$(mktemp -d "$directory/.relay.XXXXXX")
trap 'rm -rf "$relay"; wait' EXIT
trap 'exit 130' INT
trap 'exit 143' TERM HUP
while [ -d "$relay" ] && kill -0 $$ 2>/dev/null; do
  if [ -f "$relay/command" ]; then
    mv "$relay/command" "$relay/running"
    sh "$relay/running" >>"$relay/output" 2>&1 && status=0 || status=$?
    { echo "$status" >"$relay/result" && mv "$relay/result" "$relay/status"; } 2>/dev/null || true
  fi
  sleep 0.2
done </dev/null &

# The container sees the files of this directory and of the current one.
work=$PWD
case $work in / | *:*) work=$directory ;; esac
if [ "$work" = "$directory" ]; then set -- "$image" "$@"; else set -- --volume "$work:$work" "$image" "$@"; fi
if [ -t 0 ] && [ -t 1 ]; then set -- --tty "$@"; fi
docker run --rm --interactive --pull never --no-healthcheck --log-driver none --network host \\
  --user "$(id -u):$(id -g)" --security-opt label=disable --volume "$directory:$directory" --workdir "$work" \\
  --env SLUICE_DEPLOYMENT --env SLUICE_COMMAND_CONFIG --env SLUICE_SHELL_RELAY="$relay" \\
  --env AWS_ACCESS_KEY_ID --env AWS_SECRET_ACCESS_KEY --env AWS_SESSION_TOKEN --env AWS_REGION --env AWS_ENDPOINT_URL "$@"
`

/** The files that install a node's directory on its host as a systemd service. */
import { INSTALLED_DIRECTORY } from '../security/cluster-layout.ts'
import type { Configs } from '../security/templates.ts'

export const DATA_DIRECTORY = '/var/lib/sluice'
/** For nodes that share a directory, in which each reads the others' private files. */
export const SHARED_USER_ID = 9_092
/** The unit hides these from the node. */
export const HIDDEN_DIRECTORIES = ['/home', '/root', '/run/user', '/tmp', '/var/tmp']

/** The package and the image have no `deploy` directory. A test keeps this equal to deploy/systemd/sluice.service. */
const UNIT = `# One Sluice node. See docs/operate/systemd.md.
[Unit]
Description=Sluice broker
Wants=network-online.target
After=network-online.target time-sync.target
# A node that started before its disk was mounted would begin with an empty directory.
RequiresMountsFor=/var/lib/sluice
StartLimitIntervalSec=0

[Service]
Type=exec
User=sluice
ExecStart=sluice start --config /etc/sluice/server.properties
EnvironmentFile=-/etc/sluice/environment
SyslogIdentifier=sluice
StateDirectory=sluice
StateDirectoryMode=0700
WorkingDirectory=/var/lib/sluice
UMask=0077
LimitNOFILE=131072

Restart=on-failure
RestartSec=5
# Only the main process gets SIGTERM. With --brokers, it stops the others itself.
KillMode=mixed
# A controlled shutdown moves the leaders and syncs every log.
TimeoutStopSec=120

# MemoryDenyWriteExecute is left out, because V8 compiles code at run time.
NoNewPrivileges=true
CapabilityBoundingSet=
ProtectSystem=strict
ProtectHome=true
PrivateTmp=true
PrivateDevices=true
ProtectKernelTunables=true
ProtectKernelModules=true
ProtectControlGroups=true
RestrictNamespaces=true
RestrictSUIDSGID=true
# Node.js lists the network interfaces over netlink.
RestrictAddressFamilies=AF_UNIX AF_INET AF_INET6 AF_NETLINK

[Install]
WantedBy=multi-user.target
`

const INSTALL = `#!/bin/sh
# Installs this directory on the node's host, and starts the node. Run it there as root. It replaces no file of an installed node.
set -eu
cd "$(dirname "$0")"
# Red Hat's sudo does not search that directory, but systemd does.
PATH=$PATH:/usr/local/bin
fail() { echo "$1. Nothing was changed." >&2; exit 1; }
command -v sluice >/dev/null || fail "The sluice command is not installed for all users of this host"

if [ -e ${INSTALLED_DIRECTORY}/server.properties ]; then
  id_in() { grep '^node\\.id' "$1/server.properties" || true; }
  cmp -s ca.pem ${INSTALLED_DIRECTORY}/ca.pem && [ "$(id_in .)" = "$(id_in ${INSTALLED_DIRECTORY})" ] ||
    fail "${INSTALLED_DIRECTORY} on this host belongs to another node, or has another ca.pem"
else
  id sluice >/dev/null 2>&1 || useradd --system --home-dir ${DATA_DIRECTORY} --shell /usr/sbin/nologin sluice
  install -d -m 750 -g sluice ${INSTALLED_DIRECTORY}
  # server.properties comes last, because it marks the installation as complete.
  for file in *; do
    case $file in install.sh | sluice.service | server.properties) ;; *) install -m 600 -o sluice "$file" ${INSTALLED_DIRECTORY} ;; esac
  done
  install -m 600 -o sluice server.properties ${INSTALLED_DIRECTORY}
fi

[ -e /etc/systemd/system/sluice.service ] || install -m 644 sluice.service /etc/systemd/system/
systemctl daemon-reload
systemctl enable --now sluice
`

/** Where a node on a host keeps its data. Without a config, that is below the unit's working directory. */
export function dataDirectoriesOf(configs: Configs, preset = DATA_DIRECTORY): string[] {
  const logs = configs['log.dirs'] ?? configs['log.dir'] ?? preset
  const listed = `${logs},${configs['metadata.log.dir'] ?? ''}`.split(',').map((path) => path.trim())
  return [...new Set(listed.filter((path) => path !== ''))]
}

/** `configs` are the node's. Without `userId`, each host picks one. */
export function installFiles(configs: Configs, userId?: number): Record<string, string> {
  const [, bucket] = /^file:\/\/(\/.+)/.exec(configs['object.store.url'] ?? '') ?? []
  const writable = [...dataDirectoriesOf(configs), ...(bucket === undefined ? [] : [bucket])]
    .filter((path) => path.startsWith('/') && path !== DATA_DIRECTORY)
    .map((path) => JSON.stringify(path).replaceAll('%', '%%'))
  const lines = (key: string): string => writable.map((path) => `${key}=${path}\n`).join('')
  const unit = UNIT.replace('StartLimit', () => `${lines('RequiresMountsFor')}StartLimit`)
  return {
    'install.sh': userId === undefined ? INSTALL : INSTALL.replace('useradd', `useradd --uid ${userId}`),
    'sluice.service': unit.replace('ProtectHome', () => `${lines('ReadWritePaths')}ProtectHome`),
  }
}

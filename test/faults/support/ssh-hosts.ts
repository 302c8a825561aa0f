/**
 * Hosts for `sluice deploy`: each has its own network, /etc and /var/lib. It needs root.
 *
 * `ssh`, `sudo` and `systemctl` are stand-ins. The first enters a host's namespaces, and the last runs the unit's `ExecStart` as its `User`.
 */
import { mkdirSync, rmSync, symlinkSync, writeFileSync } from 'node:fs'
import { type Launched, launch, tryExecuteSync } from '../../support/processes.ts'
import { NodeNetworks } from './node-networks.ts'

const SYSTEMCTL = `#!/bin/sh
PATH=$PATH:/usr/local/bin
unit=/etc/systemd/system/sluice.service
runs() { [ -f /etc/sluice.pid ] && grep -qs '^State:.[^Z]' /proc/$(cat /etc/sluice.pid)/status; }
start() {
  runs && return
  user=$(sed -n 's/^User=//p' $unit)
  install -d -m 700 -o $user /var/lib/sluice && cd /var/lib/sluice
  setsid setpriv --reuid $user --regid $user --clear-groups $(sed -n 's/^ExecStart=//p' $unit) </dev/null >>/var/lib/journal 2>&1 &
  echo $! >/etc/sluice.pid
}
stop() { if runs; then kill $(cat /etc/sluice.pid); fi; while runs; do sleep 0.1; done; }
[ -f $unit ] || { echo "Unit sluice.service not found." >&2; exit 5; }
case "$*" in
  daemon-reload) ;;
  'enable --now sluice') start ;;
  'stop sluice' | 'disable --now sluice') stop ;;
  'restart sluice') stop; start ;;
  *) echo "unexpected: systemctl $*" >&2; exit 1 ;;
esac
`

export class SshHosts {
  /** Has the stand-ins, and the `sluice` that is installed on all hosts and on this machine. */
  readonly bin: string
  readonly #root: string
  readonly #networks: NodeNetworks
  readonly #holders: Launched[] = []

  constructor(root: string, count: number) {
    this.#root = root
    this.#networks = new NodeNetworks(count)
    this.bin = `${root}/bin`
    mkdirSync(this.bin)
    mkdirSync(`${root}/sbin`)
    symlinkSync(`${this.bin}/systemctl`, `${root}/sbin/systemctl`)
    // As on Red Hat, it does not search /usr/local/bin, where the hosts have `sluice`.
    this.writeCommand('sudo', `#!/bin/sh\nPATH=${root}/sbin:/sbin:/bin:/usr/sbin:/usr/bin exec "$@"\n`)
    this.writeCommand('systemctl', SYSTEMCTL)
    this.writeCommand(
      'ssh',
      `#!/bin/sh
while [ "$1" = -o ]; do shift 2; done
pid=$(cat "${root}/$1/pid" 2>/dev/null) || { echo "ssh: connect to host $1 port 22: No route to host" >&2; exit 255; }
shift
exec nsenter --target $pid --net --mount env -i PATH="$PATH" sh -c "$*"
`,
    )
  }

  hostOf(id: number): string {
    return this.#networks.hostOf(id)
  }

  writeCommand(name: string, script: string): void {
    rmSync(`${this.bin}/${name}`, { force: true })
    writeFileSync(`${this.bin}/${name}`, script, { mode: 0o755 })
  }

  async boot(id: number): Promise<void> {
    const home = `${this.#root}/${this.hostOf(id)}`
    for (const name of ['lib', 'layer']) mkdirSync(`${home}/${name}`, { recursive: true })
    // Node.js may be in /usr/local/bin, so the host keeps this machine's files there too.
    const script = `cd ${home}; mount -t tmpfs none layer
for dir in /etc /usr/local/bin; do
  layer=${home}/layer$dir; mkdir -p $layer/upper $layer/work
  mount -t overlay overlay -o lowerdir=$dir,upperdir=$layer/upper,workdir=$layer/work $dir
done
ln -sf ${this.bin}/sluice /usr/local/bin
mount --bind lib /var/lib; mkdir -p /etc/systemd/system; echo $$ >pid; echo booted; exec sleep infinity`
    const holder = launch([...this.#networks.launcherOf(id), 'unshare', '--mount', 'sh', '-ec', script])
    this.#holders.push(holder)
    await holder.line(/booted/)
  }

  /** The host's node is killed, and ssh no longer reaches it. */
  lose(id: number): void {
    const kill = 'kill -KILL $(cat /etc/sluice.pid)'
    tryExecuteSync([`${this.bin}/ssh`, this.hostOf(id), kill])
    rmSync(`${this.#root}/${this.hostOf(id)}/pid`)
  }

  journalOf(id: number): string {
    return `${this.#root}/${this.hostOf(id)}/lib/journal`
  }

  async close(): Promise<void> {
    this.#networks.remove()
    await Promise.all(this.#holders.map(({ exited }) => exited))
  }
}

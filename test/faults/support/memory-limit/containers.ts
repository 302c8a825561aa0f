/** Runs the nodes of a `BrokerCluster` in containers with a memory limit. They share this machine's network and files. */
import { randomUUID } from 'node:crypto'
import { realpathSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { resolve } from 'node:path'
import { docker } from '../../../integration/docker/docker-cli.ts'

const BASE_IMAGE = 'node:26-bookworm-slim'
const ROOT = resolve(import.meta.dirname, '../../../..')

export function limitedContainers(count: number, memoryMiB: number) {
  const names = Array.from({ length: count }, () => `sluice-soak-${randomUUID().slice(0, 8)}`)
  const paths = new Set([ROOT, realpathSync(`${ROOT}/node_modules`), process.execPath, tmpdir()])
  const options = [
    ...['--network', 'host', '--user', String(process.getuid?.())],
    ...['--memory', `${memoryMiB}m`, '--memory-swap', `${memoryMiB}m`],
    ...[...paths].flatMap((path) => ['--volume', `${path}:${path}`]),
  ]
  return {
    places: names.map((name) => ({ launcher: ['docker', 'run', '--name', name, ...options, BASE_IMAGE] })),

    /** Throws if the node has ended. */
    async pidOf(node: number): Promise<number> {
      const state = JSON.parse(await docker('inspect', '--format', '{{json .State}}', names[node - 1]))
      if (!state.Running) throw new Error(`Node ${node} ended; killed for its memory: ${state.OOMKilled}`)
      return state.Pid
    },

    /** Also removes the container, so that the node can start again. */
    kill: (node: number) => docker('rm', '--force', names[node - 1]),

    remove: () => docker('rm', '--force', ...names),
  }
}

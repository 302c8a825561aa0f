/** The two documented ways to start three nodes from a clone, with the faults that an operator can cause in each. */
import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { ComposeProject, docker } from '../../../integration/docker/docker-cli.ts'
import { until } from '../script.ts'

export const DEFAULT_PORT = 9092
const TIMEOUT_MS = 180_000

export interface Deployment {
  start(): Promise<void>
  /** Sends SIGKILL. */
  kill(node: number): Promise<void>
  /** Deletes all data of a killed node. */
  wipe(node: number): Promise<void>
  restart(node: number): Promise<void>
  logs(): Promise<string>
  remove(): Promise<void>
}

export function composeDeployment(clone: string): Deployment {
  const project = new ComposeProject(join(clone, 'docker-compose.yml'))
  return {
    start: () => project.up('--build'),
    kill: async (node) => void (await project.run('kill', `sluice-${node}`)),
    async wipe(node) {
      await project.run('rm', '--force', `sluice-${node}`)
      await docker('volume', 'rm', `${project.name}_sluice-${node}`)
    },
    restart: (node) => project.up('--no-build', '--no-recreate', `sluice-${node}`),
    logs: () => project.run('logs', '--tail', '200'),
    remove: () => project.remove(),
  }
}

/** Each node can be killed once. It is restarted with the command that the supervisor prints. */
export function nodesDeployment(clone: string, firstPort: number): Deployment {
  const groups = new Map<number, Promise<unknown>>()
  const restartCommands = new Map<number, string>()
  let output = ''
  const waitFor = (pattern: RegExp, from = 0) =>
    until(`output ${pattern}`, TIMEOUT_MS, async () => pattern.exec(output.slice(from)))
  const launch = async (command: string): Promise<void> => {
    const child = spawn(command, { cwd: clone, shell: true, detached: true })
    const { pid } = child
    if (pid === undefined) throw new Error(`cannot run ${command}`)
    for (const stream of [child.stdout, child.stderr]) stream.on('data', (chunk: Buffer) => (output += chunk))
    const closed = once(child, 'close').then(() => groups.delete(pid))
    groups.set(pid, closed)
    await Promise.race([waitFor(/point any Kafka client/, output.length), closed])
    if (!groups.has(pid)) throw new Error(`${command} exited`)
  }
  return {
    start: () =>
      launch(
        `npm ci && npm start -- --nodes 3${firstPort === DEFAULT_PORT ? '' : ` --listen 127.0.0.1:${firstPort}`}`,
      ),
    async kill(node) {
      const pid = execFileSync(
        'pgrep',
        ['-g', [...groups.keys()].join(','), '-f', `start --node-id ${node} `],
        { encoding: 'utf8' },
      )
      process.kill(Number.parseInt(pid, 10), 'SIGKILL')
      const [, command = ''] = await waitFor(new RegExp(`node ${node} exited .*\\n(.+)\\n`))
      restartCommands.set(node, command)
    },
    wipe: async (node) => rmSync(join(clone, 'data', String(node)), { recursive: true }),
    restart: (node) => launch(restartCommands.get(node) ?? ''),
    logs: async () => output,
    async remove() {
      for (const pid of groups.keys()) process.kill(-pid, 'SIGKILL')
      await Promise.all(groups.values())
    },
  }
}

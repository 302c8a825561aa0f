/** The two documented ways to start three nodes from a clone, with the faults that an operator can cause in each. */
import { rmSync } from 'node:fs'
import { join } from 'node:path'
import { ComposeProject, docker } from '../../../integration/docker/docker-cli.ts'
import { executeSync, type Launched, launch } from '../../../support/processes.ts'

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
  const groups: Launched[] = []
  const restartCommands = new Map<number, string>()
  const start = async (command: string): Promise<void> => {
    const group = launch(['sh', '-c', command], { cwd: clone, detached: true })
    groups.push(group)
    await group.printed('point any Kafka client', TIMEOUT_MS)
  }
  return {
    start: () =>
      start(
        `npm ci && npm start -- --nodes 3${firstPort === DEFAULT_PORT ? '' : ` --listen 127.0.0.1:${firstPort}`}`,
      ),
    async kill(node) {
      const groupIds = groups.map(({ child }) => child.pid).join(',')
      const pid = executeSync(['pgrep', '-g', groupIds, '-f', `start --node-id ${node} `])
      process.kill(Number.parseInt(pid, 10), 'SIGKILL')
      const [, command = ''] = await groups[0].printed(
        new RegExp(`node ${node} exited .*\\n(.+)\\n`),
        TIMEOUT_MS,
      )
      restartCommands.set(node, command)
    },
    wipe: async (node) => rmSync(join(clone, 'data', String(node)), { recursive: true }),
    restart: (node) => start(restartCommands.get(node) ?? ''),
    logs: async () => groups.map((group) => group.output()).join(''),
    async remove() {
      await Promise.all(groups.map((group) => group.kill('SIGKILL')))
    },
  }
}

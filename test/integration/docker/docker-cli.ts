/** The `docker` and Compose command lines. */
import { randomUUID } from 'node:crypto'
import { execute, tryExecute, tryExecuteSync } from '../../support/processes.ts'
import { until } from '../../support/wait.ts'

const HEALTHY_TIMEOUT_MS = 120_000

export async function docker(...args: string[]): Promise<string> {
  return (await execute(['docker', ...args])).trim()
}

export async function waitUntilHealthy(container: string): Promise<void> {
  await until(`container ${container} is healthy`, HEALTHY_TIMEOUT_MS, async () => {
    const state = await docker('inspect', '--format', '{{.State.Status}} {{.State.Health.Status}}', container)
    if (state.startsWith('exited')) throw new Error((await tryExecute(['docker', 'logs', container])).stderr)
    return state === 'running healthy'
  })
}

export class ComposeProject {
  /** Unique, so that `remove` cannot touch a user's volumes. */
  readonly name = `sluice-test-${randomUUID().slice(0, 8)}`
  readonly #isPlugin = tryExecuteSync(['docker', 'compose', 'version']).code === 0
  readonly #file: string
  readonly #environment: NodeJS.ProcessEnv

  constructor(file: string, variables: Record<string, string> = {}) {
    this.#file = file
    this.#environment = { ...process.env, ...variables }
  }

  async run(...args: string[]): Promise<string> {
    const compose = this.#isPlugin ? ['docker', 'compose'] : ['docker-compose']
    const command = [...compose, '--project-name', this.name, '--file', this.#file, ...args]
    return (await execute(command, { env: this.#environment })).trim()
  }

  /** Resolves when every container is healthy. */
  async up(...args: string[]): Promise<void> {
    await this.run('up', '--detach', ...args)
    for (const container of (await this.run('ps', '--all', '--quiet')).split('\n'))
      await waitUntilHealthy(container)
  }

  async remove(): Promise<void> {
    await this.run('down', '--volumes', '--timeout', '0')
  }
}

/** What every `deploy` command works with: the directory, its machines, and waits that show their reason. */
import { abortable, type Cluster, clusterHealth, healthProblems } from '../../client/internal.ts'
import { pause } from '../../runtime/scheduling/waiting.ts'
import type { Shell } from '../../runtime/shell.ts'
import { type CliContext, describeError } from '../context.ts'
import type { OutputFormat } from '../output.ts'
import { withProgress } from '../progress.ts'
import type { SecurityHost } from '../security/security.ts'
import { OWNER_ONLY } from '../security/security-directory.ts'
import { composeProject } from './compose-project.ts'
import { Deployment } from './deployment.ts'
import { type Machines, SSH_DEFAULT } from './machines.ts'
import { sshHosts } from './ssh-hosts.ts'

export interface TaskFlags {
  readonly dir?: string
  readonly ssh?: string
  readonly timeout?: number
  readonly output: OutputFormat
}

export interface TaskHost {
  readonly security: SecurityHost
  readonly shell: Shell
}

export const HEALTH_TIMEOUT_MS = 10_000
/** For a cluster that may well be down. */
const PROBE_TIMEOUT_MS = 3_000
const POLL_MS = 300

export class Task {
  readonly context: CliContext
  readonly deployment: Deployment
  readonly timeoutMs: number
  readonly quote: (word: string) => string
  readonly #host: TaskHost
  readonly #flags: TaskFlags

  constructor(context: CliContext, host: TaskHost, flags: TaskFlags) {
    const { files } = host.security
    const preset =
      context.terminal.environment.SLUICE_DEPLOYMENT ||
      (files.read('ca.pem') === null ? 'sluice-security' : '.')
    this.context = context
    this.deployment = new Deployment({ ...context.world, files }, flags.dir ?? preset)
    this.timeoutMs = flags.timeout ?? 0
    this.quote = host.security.quote
    this.#host = host
    this.#flags = flags
  }

  /** No command begins after `signal` has aborted. */
  machines(signal?: AbortSignal): Machines {
    const { deployment } = this
    if (deployment.nodes().length === 0)
      throw new Error(
        `the cluster of ${deployment.path} runs under "sluice start", and has no containers or hosts to manage`,
      )
    const run = async (commandLine: string): Promise<void> => {
      signal?.throwIfAborted()
      const failure = await this.#host.shell.run(commandLine)
      signal?.throwIfAborted()
      if (failure !== null) throw new Error(`this command failed with ${failure}: ${commandLine}`)
    }
    // The shell may be that of the container's host, which shares only files with this process.
    const exchange = async (commandLine: string, input: string): Promise<string> => {
      const { files } = deployment
      const directory = `${deployment.path}/.exchange.${this.context.world.random.bytes(4).toString('hex')}`
      files.makeDirectory(directory, OWNER_ONLY.directory)
      try {
        files.create(`${directory}/in`, input, OWNER_ONLY.file)
        await run(`{ ${commandLine}; } <${this.quote(`${directory}/in`)} >${this.quote(`${directory}/out`)}`)
        return deployment.readText(`${directory}/out`)
      } finally {
        files.remove(directory)
      }
    }
    const tools = { run, exchange, quote: this.quote }
    return deployment.isCompose
      ? composeProject(deployment, tools)
      : sshHosts(deployment, tools, this.#flags.ssh ?? '')
  }

  /** A `deploy` command on the same directory, for the user to paste. */
  command(...words: readonly string[]): string {
    const { path } = this.deployment
    const { ssh = SSH_DEFAULT } = this.#flags
    const all = ['deploy', ...words, ...(ssh === SSH_DEFAULT ? [] : ['--ssh', ssh])]
    return this.deployment.has(`${path}/sluice`)
      ? [`${path}/sluice`, ...all].map(this.quote).join(' ')
      : this.#host.security.shellCommand([...all, '--dir', path])
  }

  /** The running command with a further flag, for the user to paste. */
  repeat(flag: string): string {
    const { path } = this.deployment
    const words = [...this.context.terminal.arguments, flag]
    return this.context.terminal.environment.SLUICE_DEPLOYMENT === path &&
      this.deployment.has(`${path}/sluice`)
      ? [`${path}/sluice`, ...words].map(this.quote).join(' ')
      : this.#host.security.shellCommand(words)
  }

  note(text: string): void {
    this.context.terminal.writeError(`${text}\n`)
  }

  /** `fetchObstacle` returns null when the wait is over. Its errors are obstacles too, because brokers come and go. */
  waitFor(goal: string, signal: AbortSignal, fetchObstacle: () => Promise<string | null>): Promise<void> {
    const { clock } = this.context.world
    const deadlineMs = clock.monotonicMs() + this.timeoutMs
    let obstacle: string | null = null
    return withProgress(
      this.context,
      () => obstacle && `Waiting until ${goal}: ${obstacle}`,
      async () => {
        for (;;) {
          obstacle = await abortable(fetchObstacle().catch(describeError), signal)
          if (obstacle === null) return
          if (clock.monotonicMs() >= deadlineMs)
            throw new Error(`waited ${this.timeoutMs / 1_000} s until ${goal}: ${obstacle}`)
          await pause(clock, POLL_MS, signal)
          signal.throwIfAborted()
        }
      },
    )
  }
}

/** Null once the cluster is healthy, and has all of these nodes. */
export async function fetchHealthProblem(cluster: Cluster, ids: readonly number[]): Promise<string | null> {
  const health = await clusterHealth(cluster, HEALTH_TIMEOUT_MS)
  const absent = ids.find((id) => !health.nodes.some(({ nodeId }) => nodeId === id))
  return absent === undefined ? (healthProblems(health)[0] ?? null) : `node ${absent} has not joined`
}

/** Null if no broker responds. */
export function tryFetchHealth(cluster: Cluster): Promise<Awaited<ReturnType<typeof clusterHealth>> | null> {
  return clusterHealth(cluster, PROBE_TIMEOUT_MS, 'on-trouble').catch(() => null)
}

/** Throws without a quorum, when every change of the nodes would make things worse. */
export async function fetchHealth(cluster: Cluster): ReturnType<typeof clusterHealth> {
  const health = await cluster.retrying(() => clusterHealth(cluster, HEALTH_TIMEOUT_MS))
  if (health.quorumProblem !== null)
    throw new Error(
      `${health.quorumProblem.replace(/\.$/, '')}. Run "sluice deploy start", which starts the nodes, or says what their disks need`,
    )
  return health
}

/**
 * A member of a group, in a process of its own, so that it can crash or freeze alone.
 *
 * The process reads one command per line, and prints `done` after each: `start KEY=VALUE...`, `settle`, which waits until the
 * consumer is idle, and `stop`. kafkajs also has `commit`, `pause`, `resume`, `seek OFFSET...` and `poison ID`.
 * It reports `assigned PARTITION...`, `record PARTITION OFFSET ID`, `position PARTITION OFFSET`,
 * `watermarks PARTITION LOW HIGH`, `event NAME` and `crashed ERROR`, and prints `alive` every second.
 */
import { constants, getPriority, setPriority } from 'node:os'
import { join } from 'node:path'
import { java, librdkafka } from '../interop/support/programs.ts'
import { type Command, type Launched, launch } from '../support/processes.ts'
import type { Client } from './program.ts'

/** A process without output for this long has a blocked event loop. */
const FROZEN_MS = 30_000
const COMPILE_CACHE = join(import.meta.dirname, '../../node_modules/.cache/node')

const COMMANDS: Record<Client, () => Command> = {
  // The optimizing compiler would cost more CPU time than it saves.
  kafkajs: () => [
    process.execPath,
    '--no-opt',
    '--no-maglev',
    join(import.meta.dirname, 'members/kafkajs.ts'),
  ],
  librdkafka: () => librdkafka('librdkafka-application.py'),
  java: () => java('Application', 'Client'),
}

/** Reuses the processes of stopped members, because starting one costs more than a whole program. */
export class ProcessPool implements AsyncDisposable {
  readonly #commands: Map<Client, Command>
  readonly #idle = new Map<Client, Launched[]>()

  constructor(clients: readonly Client[]) {
    this.#commands = new Map([...new Set(clients)].map((client) => [client, COMMANDS[client]()]))
    for (const client of clients) this.#idle.set(client, [])
  }

  take(client: Client): Launched {
    const idle = this.#idle.get(client).pop()
    if (idle?.isRunning()) return idle
    const launched = launch(this.#commands.get(client), {
      env: { NODE_COMPILE_CACHE: COMPILE_CACHE, ...process.env },
    })
    // Members that start together must not starve the brokers.
    setPriority(launched.child.pid, Math.min(getPriority() + 10, constants.priority.PRIORITY_LOW))
    // A member whose process has exited reports that as its failure.
    launched.child.stdin.on('error', () => {})
    return launched
  }

  release(client: Client, launched: Launched): void {
    this.#idle.get(client).push(launched)
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([...this.#idle.values()].flat().map((launched) => launched.kill('SIGKILL')))
  }
}

export class Member {
  /** The index of its group among those of the program. */
  readonly group: number
  /** Null until it has joined. */
  assigned: number[] | null = null
  readonly #process: Launched
  readonly #lines: ReturnType<Launched['lines']>
  #pendingCommands = 0
  /** A process that is still starting is not frozen. */
  #lastOutputMs = Number.POSITIVE_INFINITY
  #crash: string | null = null

  constructor(launched: Launched, group: number, onReport: (words: string[]) => void) {
    this.group = group
    this.#process = launched
    this.#lines = launched.lines().on('line', (line) => {
      const words = line.split(' ')
      const [kind, ...args] = words
      this.#lastOutputMs = performance.now()
      if (kind === 'done') this.#pendingCommands--
      else if (kind === 'crashed') this.#crash = args.join(' ')
      else if (kind === 'assigned') this.assigned = args.filter(Boolean).map(Number)
      if (kind !== 'alive' && kind !== 'done') onReport(words)
    })
  }

  get isBusy(): boolean {
    return this.#pendingCommands > 0
  }

  get failure(): string | null {
    if (this.#crash !== null) return `crashed: ${this.#crash}`
    if (!this.#process.isRunning())
      return `crashed: ${/\w*Error\b.*/.exec(this.#process.stderr())?.[0] ?? 'exit'}`
    return performance.now() - this.#lastOutputMs > FROZEN_MS ? 'frozen' : null
  }

  send(command: string): void {
    this.#pendingCommands++
    this.#process.child.stdin.write(`${command}\n`)
  }

  /** Returns the process of a member that has stopped. */
  detach(): Launched {
    this.#lines.close()
    this.#process.child.stdout.resume()
    return this.#process
  }

  async kill(): Promise<void> {
    await this.#process.kill('SIGKILL')
  }
}

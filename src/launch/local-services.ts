/**
 * Supervises the services of `sluice start --with`, and the demo. Each runs in its own process, away from the broker's event loop.
 *
 * If one fails to start, the whole command fails. If one exits later, the rest keep running.
 */
import { DEMO_READY } from '../cli/demo/demo.ts'
import type { ServiceName } from '../cli/services/services.ts'
import { shellCommand } from '../runtime/node/process/invocation.ts'
import type { Processes, StartedProcess } from '../runtime/processes.ts'
import type { Terminal } from '../runtime/terminal.ts'
import { DEMO_SERVICES, servicesGreeting } from './greeting.ts'

const LISTENING = 'listening on '
const USED_SERVICES: Readonly<Record<ServiceName, readonly ServiceName[]>> = {
  registry: [],
  rest: ['registry'],
  connect: ['registry'],
  sql: ['registry', 'connect'],
  console: ['registry', 'connect', 'sql'],
}

/** A service prints this line before its address. */
export const USES_TLS = 'using TLS'

/** Without settings, the services would wait for a cluster that closes their connections. */
function hasClientSettings(environment: Terminal['environment']): boolean {
  const isSetting = (name: string): boolean =>
    /^SLUICE_(COMMAND_CONFIG|PROFILE)$|_SECURITY_PROTOCOL$/.test(name)
  return Object.entries(environment).some(([name, value]) => value && isSetting(name))
}

export class LocalServices {
  /** The URLs and next commands, once all have started. */
  greeting = ''
  readonly #terminal: Terminal
  readonly #processes: Processes
  readonly #names: readonly ServiceName[]
  readonly #hasDemo: boolean
  readonly #children: { readonly child: StartedProcess; readonly exited: Promise<void> }[] = []
  #isStopping = false

  constructor(terminal: Terminal, processes: Processes, names: readonly ServiceName[], hasDemo = false) {
    this.#terminal = terminal
    this.#processes = processes
    this.#names = names
    this.#hasDemo = hasDemo
  }

  /** Starts them in order, so that each can be connected to the earlier ones. Resolves to false if one fails. */
  async start(bootstrap: readonly string[], isSecured: boolean): Promise<boolean> {
    if (isSecured && this.#names.length > 0 && !hasClientSettings(this.#terminal.environment)) {
      this.#terminal.writeError(
        'sluice: the services of --with need a login to this cluster. Set SLUICE_COMMAND_CONFIG to a file of client properties, such as admin.properties, or set SLUICE_PROFILE.\n',
      )
      return false
    }

    const cluster = ['--bootstrap', bootstrap.join()]
    const urls = new Map<ServiceName, string>()
    const flagsFor = (used: readonly ServiceName[]): string[] =>
      [...urls].flatMap(([name, url]) => (used.includes(name) ? [`--${name}`, url] : []))

    for (const name of this.#names) {
      const logins = isSecured ? ['--kafka-logins'] : []
      const words = [name, 'start', ...cluster, ...logins, ...flagsFor(USED_SERVICES[name])]
      const lines = await this.#startOne(name, words, LISTENING)
      if (lines === null) return this.#isStopping

      const address = (lines.at(-1) as string).slice(LISTENING.length)
      await this.#terminal.write(`${name} listening on ${address}\n`)
      const scheme = lines.includes(USES_TLS) ? 'https' : 'http'
      urls.set(name, `${scheme}://${address.replace('0.0.0.0', '127.0.0.1')}`)
    }

    if (this.#hasDemo) {
      const lines = await this.#startOne('demo', ['demo', ...cluster, ...flagsFor(DEMO_SERVICES)], DEMO_READY)
      if (lines === null) return this.#isStopping
      await this.#terminal.write(`${DEMO_READY}\n`)
    }
    this.greeting = servicesGreeting(urls, bootstrap, this.#hasDemo)
    return true
  }

  /** Call before the brokers stop, because the services need them to leave their groups. */
  async stop(): Promise<void> {
    this.#isStopping = true
    for (const { child } of this.#children) child.signal('SIGTERM')
    await Promise.all(this.#children.map(({ exited }) => exited))
  }

  /** Resolves to its output up to the line that starts with `readyText`, or to null if it exits first. */
  async #startOne(
    name: string,
    programArguments: readonly string[],
    readyText: string,
  ): Promise<string[] | null> {
    if (this.#isStopping) return null

    const ready = Promise.withResolvers<string[] | null>()
    const exit = Promise.withResolvers<void>()
    const lines: string[] = []
    let isReady = false
    const child = this.#processes.start(programArguments, {
      onLine(text) {
        if (isReady) return
        lines.push(text)
        isReady = text.startsWith(readyText)
        if (isReady) ready.resolve(lines)
      },
      onExit: (_isClean, cause) => {
        exit.resolve()
        ready.resolve(null)
        if (this.#isStopping) return
        this.#terminal.writeError(
          isReady
            ? `sluice: ${name} exited (${cause}). Restart it with:\n  ${shellCommand(programArguments)}\n`
            : `sluice: ${name} failed to start (${cause})\n`,
        )
      },
    })
    this.#children.push({ child, exited: exit.promise })
    return ready.promise
  }
}

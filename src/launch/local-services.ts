/**
 * Supervises the services of `sluice start --with`. Each runs in its own process, away from the broker's event loop.
 *
 * If one fails to start, the whole command fails. If one exits later, the rest keep running.
 */
import type { ServiceName } from '../cli/services/services.ts'
import { shellCommand } from '../runtime/node/invocation.ts'
import type { Processes, StartedProcess } from '../runtime/processes.ts'
import type { Terminal } from '../runtime/terminal.ts'

interface Listening {
  readonly scheme: string
  readonly address: string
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
  readonly #terminal: Terminal
  readonly #processes: Processes
  readonly #names: readonly ServiceName[]
  readonly #children: { readonly child: StartedProcess; readonly exited: Promise<void> }[] = []
  #isStopping = false

  constructor(terminal: Terminal, processes: Processes, names: readonly ServiceName[]) {
    this.#terminal = terminal
    this.#processes = processes
    this.#names = names
  }

  /** Starts them in order, so that each can be connected to the earlier ones. Resolves to false if one fails. */
  async start(bootstrap: readonly string[], isSecured: boolean): Promise<boolean> {
    if (isSecured && this.#names.length > 0 && !hasClientSettings(this.#terminal.environment)) {
      this.#terminal.writeError(
        'sluice: the services of --with need a login to this cluster. Set SLUICE_COMMAND_CONFIG to a file of client properties, such as admin.properties, or set SLUICE_PROFILE.\n',
      )
      return false
    }

    const connections: [flag: string, url: string, users: readonly ServiceName[]][] = []
    for (const name of this.#names) {
      if (this.#isStopping) break
      const listening = await this.#startOne(name, [
        name,
        'start',
        '--bootstrap',
        bootstrap.join(),
        ...(isSecured ? ['--kafka-logins'] : []),
        ...connections.flatMap(([flag, url, users]) => (users.includes(name) ? [flag, url] : [])),
      ])
      if (listening === null) return this.#isStopping

      const { scheme, address } = listening
      await this.#terminal.write(`${name} listening on ${address}\n`)
      const url = `${scheme}://${address.replace('0.0.0.0', '127.0.0.1')}`
      if (name === 'registry') connections.push(['--registry', url, this.#names])
      if (name === 'connect') connections.push(['--connect', url, ['sql', 'console']])
      if (name === 'sql') connections.push(['--sql', url, ['console']])
    }
    return true
  }

  /** Call before the brokers stop, because the services need them to leave their groups. */
  async stop(): Promise<void> {
    this.#isStopping = true
    for (const { child } of this.#children) child.signal('SIGTERM')
    await Promise.all(this.#children.map(({ exited }) => exited))
  }

  /** Resolves to its address, or to null if it exits first. */
  #startOne(name: ServiceName, programArguments: readonly string[]): Promise<Listening | null> {
    const ready = Promise.withResolvers<Listening | null>()
    const exit = Promise.withResolvers<void>()
    let isReady = false
    let scheme = 'http'
    const child = this.#processes.start(programArguments, {
      onLine(text) {
        if (text === USES_TLS) scheme = 'https'
        if (!text.startsWith('listening on ')) return
        isReady = true
        ready.resolve({ scheme, address: text.slice('listening on '.length) })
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

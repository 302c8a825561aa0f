/**
 * Runs one service as a process.
 *
 * `listening on HOST:PORT` goes to standard output once it serves. SIGTERM and SIGINT stop it gracefully. An invalid
 * configuration or a fatal error gives exit code 1.
 */

import type { ServiceName, ServiceOptions } from '../cli/services/services.ts'
import { messageOf } from '../common/errors.ts'
import type { Log } from '../runtime/log.ts'
import { createNodeLog } from '../runtime/node/log.ts'
import { createNodeClock } from '../runtime/node/timers/clock.ts'
import { onSupervisorExit } from '../runtime/processes.ts'
import { repeat } from '../runtime/scheduling/waiting.ts'
import type { Terminal } from '../runtime/terminal.ts'
import { ServiceConfig } from '../services/common/config.ts'
import { SERVER_CONFIG } from '../services/common/http/server-config.ts'
import type { RunningService, ServiceDefinition } from '../services/common/service.ts'
import { nodeServiceWorld } from '../services/common/world.ts'
import { defaultLogLevel } from './demo-logging.ts'
import { USES_TLS } from './local-services.ts'
import { serviceDefaults } from './service-defaults.ts'

const KEEP_ALIVE_MS = 3_600_000

const SERVICES: Readonly<Record<ServiceName, () => Promise<ServiceDefinition>>> = {
  registry: async () => (await import('../services/registry/registry.ts')).registryService,
  rest: async () => (await import('../services/rest/rest.ts')).restService,
  connect: async () => (await import('../services/connect/connect.ts')).connectService,
  sql: async () => (await import('../services/sql/sql.ts')).sqlService,
  console: async () => (await import('../services/console/console.ts')).consoleService,
}

export async function startServiceProcess(
  terminal: Terminal,
  name: ServiceName,
  options: ServiceOptions,
): Promise<void> {
  const definition = await SERVICES[name]()
  const overrides = [...options.overrides]
  if (options.bootstrap !== undefined) overrides.push([definition.bootstrapConfig, options.bootstrap])
  const { environment } = terminal
  const { connection, usesKafkaLogins } = options
  const defaults = serviceDefaults(name, options, environment)
  const config = ServiceConfig.load(
    { files: options.configFiles, environment, overrides, defaults },
    definition.environmentPrefix,
  )

  const configFiles = [...options.configFiles, ...options.commandConfigFiles]
  const explain = (error: NodeJS.ErrnoException): never => {
    if (error.code !== 'EADDRINUSE') throw error
    throw new Error(
      `${error.message}. Choose another address with ${definition.environmentPrefix}LISTENERS=127.0.0.1:PORT`,
    )
  }
  await serve(terminal, name, config, (log) =>
    definition
      .start({ config, log, world: nodeServiceWorld, connection, configFiles, usesKafkaLogins })
      .catch(explain),
  )
}

export async function serve(
  terminal: Terminal,
  name: string,
  config: ServiceConfig,
  start: (log: Log) => Promise<RunningService>,
): Promise<void> {
  const level =
    config.text('log.level') === undefined
      ? defaultLogLevel(terminal)
      : config.get(SERVER_CONFIG, 'log.level')
  const log = await createNodeLog({ level }, terminal.errorIsTerminal, { service: name })
  // A service's timers keep no process alive, and it may wait for its brokers before it listens.
  repeat(createNodeClock({ keepsAlive: true }), KEEP_ALIVE_MS, () => {})

  let service: RunningService | undefined
  const fail = (error: Error): void => {
    log.error(`Stopping: ${error.message}`)
    terminal.exit(1)
  }
  // A service that is still starting has nothing to finish.
  const stop = (): void => void Promise.resolve(service?.close()).then(() => terminal.exit(0), fail)
  terminal.onSignal('SIGTERM', stop)
  terminal.onSignal('SIGINT', stop)
  onSupervisorExit(terminal, stop)
  try {
    service = await start(log)
  } catch (error) {
    terminal.writeError(`sluice: ${messageOf(error)}\n`)
    terminal.exit(1)
  }
  service.failure.catch(fail)
  if (service.url.startsWith('https:') && terminal.environment.SLUICE_SUPERVISED === 'true')
    await terminal.write(`${USES_TLS}\n`)
  for (const address of service.addresses) await terminal.write(`listening on ${address}\n`)
}

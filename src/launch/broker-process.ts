/**
 * Runs one node as a process.
 *
 * `listening on HOST:PORT` goes to standard output only once clients can connect. The first SIGTERM or SIGINT starts a graceful
 * shutdown and a later one exits at once. An invalid configuration or a failed metadata log gives exit code 1.
 */

import type { BrokerConfig } from '../broker/config/broker-config.ts'
import { type LoadedConfig, loadConfig } from '../broker/config/load-config.ts'
import { quorumExposureWarning } from '../broker/config/quorum-exposure.ts'
import type { ConfigSources } from '../broker/config/sources/config-sources.ts'
import { formatAddress } from '../common/address.ts'
import { messageOf } from '../common/errors.ts'
import { limits } from '../runtime/limits.ts'
import { LOG_LEVELS, type Log, type LogLevel } from '../runtime/log.ts'
import { readHostFile, realHostPath } from '../runtime/node/files/host-files.ts'
import { createNodeLog } from '../runtime/node/log.ts'
import { containerLimits } from '../runtime/node/process/cgroup.ts'
import { spaceOutFullCollections } from '../runtime/node/process/heap.ts'
import { Watchdog } from '../runtime/node/process/watchdog.ts'
import { createNodeWorld } from '../runtime/node/world.ts'
import { noPeers, type PeerNetwork } from '../runtime/peers.ts'
import { onSupervisorExit } from '../runtime/processes.ts'
import type { Terminal } from '../runtime/terminal.ts'
import { defaultLogLevel } from './demo-logging.ts'
import { brokerGreeting, connectable } from './greeting.ts'
import type { LocalServices } from './local-services.ts'
import { unmountedDiskProblems } from './unmounted-disks.ts'

export interface StartOptions {
  readonly configFiles: readonly string[]
  readonly overrides: readonly (readonly [string, string])[]
}

function fail(terminal: Terminal, problems: readonly string[]): never {
  for (const problem of problems) terminal.writeError(`sluice: ${problem}\n`)
  return terminal.exit(1)
}

/** Docker creates the source of a bind mount as root. */
function ownerHints(error: unknown): string[] {
  const userId = process.getuid?.()
  if (userId === undefined || !messageOf(error).includes('cannot be used: EACCES')) return []
  return [
    `This node runs as user id ${userId}. Give it the directory, or in a container the one that is mounted there: chown -R ${userId} DIRECTORY`,
  ]
}

export function hostConfigSources(
  { environment }: Terminal,
  { configFiles, overrides }: StartOptions,
): Required<ConfigSources> {
  return { files: configFiles, environment, overrides, readFile: readHostFile, realPath: realHostPath }
}

export function loadNodeConfig(terminal: Terminal, options: StartOptions): LoadedConfig & { ok: true } {
  const loaded = loadConfig(hostConfigSources(terminal, options), containerLimits())
  return loaded.ok ? loaded : fail(terminal, loaded.problems)
}

function logLevel(terminal: Terminal, text: string | undefined): LogLevel {
  if (!text) return defaultLogLevel(terminal)
  const level = LOG_LEVELS.find((candidate) => candidate === text.toLowerCase())
  return level ?? fail(terminal, [`log.level: "${text}" is not one of ${LOG_LEVELS.join(', ')}`])
}

function logConfig(log: Log, { config, warnings, irrelevant }: LoadedConfig & { ok: true }): void {
  for (const warning of warnings) log.warn(`Config ${warning}`)
  if (irrelevant.length > 0)
    log.info(`Ignoring configs for components that Sluice does not have: ${irrelevant.join(', ')}`)
  const { listener: controllerListener, tls } = config.quorum
  for (const listener of [...config.listeners, controllerListener]) {
    if (listener === null) continue
    const protocol = config.securityProtocols.get(listener.name) ?? (tls === null ? 'PLAINTEXT' : 'SSL')
    log.info(`Listener ${listener.name}://${formatAddress(listener)} uses ${protocol}`)
  }
  const exposure = quorumExposureWarning(config)
  if (exposure !== null) log.warn(exposure)
}

function hasPeers({ nodeId, quorum }: BrokerConfig): boolean {
  return (
    quorum.listener !== null ||
    quorum.bootstrapServers.length > 0 ||
    quorum.voters.some(({ id }) => id !== nodeId)
  )
}

async function connectPeers(): Promise<PeerNetwork> {
  const { createGrpcPeers } = await import('../runtime/node/grpc/grpc-peers.ts')
  return createGrpcPeers()
}

export async function startBrokerProcess(
  terminal: Terminal,
  options: StartOptions,
  services: LocalServices,
  loaded: LoadedConfig & { ok: true } = loadNodeConfig(terminal, options),
): Promise<void> {
  const { config } = loaded
  const unmounted = unmountedDiskProblems(
    [...config.logDirectories, config.metadataLogDirectory ?? []].flat(),
    hostConfigSources(terminal, options),
  )
  if (unmounted.length > 0) fail(terminal, unmounted)

  const logThreshold = { level: logLevel(terminal, config.statics.get('log.level')) }
  const log = await createNodeLog(logThreshold, terminal.errorIsTerminal, { nodeId: config.nodeId })
  logConfig(log, loaded)
  const watchdog = new Watchdog(config.logDirectories[0] as string, log)
  watchdog.reportLastRun()

  spaceOutFullCollections()
  const world = createNodeWorld(log, hasPeers(config) ? await connectPeers() : noPeers)
  const { createBroker } = await import('../broker/node/broker.ts')
  const broker = createBroker(config, { ...world, logThreshold })
  terminal.stayAlive()

  let stoppingSinceMs: number | null = null
  const stop = (signal: string, exitCode = 0): void => {
    const nowMs = world.clock.monotonicMs()
    if (stoppingSinceMs !== null) {
      if (nowMs - stoppingSinceMs > limits.duplicateSignalMs) terminal.exit(130)
      return
    }
    stoppingSinceMs = nowMs
    watchdog.stop()
    log.info('Shutting down', { signal })
    services
      .stop()
      .then(() => broker.stop())
      .then(
        () => terminal.exit(exitCode),
        (error: unknown) => {
          log.error('Graceful shutdown failed', { error: String(error) })
          terminal.exit(1)
        },
      )
  }

  // Ctrl-C reaches a node of `--nodes` at once. Its supervisor repeats it as SIGTERM only after the services have stopped.
  let expectsRepeat = false
  terminal.onSignal('SIGINT', () => {
    expectsRepeat = terminal.environment.SLUICE_SUPERVISED === 'true'
    stop('SIGINT')
  })
  terminal.onSignal('SIGTERM', () => {
    if (!expectsRepeat) stop('SIGTERM')
    expectsRepeat = false
  })
  onSupervisorExit(terminal, () => {
    if (stoppingSinceMs === null) stop('supervisor exit')
  })
  broker.onFailed((error) => {
    log.error('Halting: this node can no longer take part in the quorum', { reason: error.message })
    fail(terminal, [error.message])
  })

  try {
    await broker.start()
  } catch (error) {
    // A shutdown aborts the start, which is not a failure.
    if (stoppingSinceMs !== null) return
    fail(terminal, [messageOf(error), ...ownerHints(error)])
  }

  for (const { host, port } of broker.endpoints)
    await terminal.write(`listening on ${host === '' ? '0.0.0.0' : host}:${port}\n`)
  if (broker.endpoints.length === 0) await terminal.write(`node ${config.nodeId} takes part in the quorum\n`)
  const first = broker.endpoints.slice(0, 1)
  const isSecured = first.some(({ name }) => config.securityProtocols.get(name) !== 'PLAINTEXT')
  if (await services.start(first.map(connectable), isSecured))
    await terminal.write(brokerGreeting(config, broker.endpoints) + services.greeting)
  else stop('failed service', 1)

  // Recovering logs and loading services have no deadline, so the watchdog starts only now.
  if (stoppingSinceMs === null) watchdog.start(Number(config.statics.get('watchdog.timeout.ms') ?? 0))
}

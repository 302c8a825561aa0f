/** Decides whether `sluice start` runs several brokers on this host, and connects their supervisor to the process. */
import type { BrokerConfig } from '../broker/config/broker-config.ts'
import { DEFAULT_LISTENER } from '../broker/config/endpoints.ts'
import { isFormatted, readLayout, writeLayout } from '../broker/config/hosts/host-layout.ts'
import { brokerCountOf, type HostBroker, planHost } from '../broker/config/hosts/host-plan.ts'
import { brokerRemoval } from '../cli/cluster/broker-removal.ts'
import type { CliContext } from '../cli/context.ts'
import type { StartOptions } from '../cli/start.ts'
import { limits } from '../runtime/limits.ts'
import { createNodeDisk } from '../runtime/node/files/disk.ts'
import { readHostFile } from '../runtime/node/files/host-files.ts'
import { containerLimits, machineLimits } from '../runtime/node/process/cgroup.ts'
import type { Processes } from '../runtime/processes.ts'
import { checkMemoryLimit } from './container-fit.ts'
import { clusterGreeting, connectable } from './greeting.ts'
import { HostSupervisor } from './host-supervisor.ts'
import type { LocalServices } from './local-services.ts'

function argumentsOf({ configFiles, overrides }: StartOptions, broker: HostBroker): string[] {
  const configs = [...new Map([...overrides, ...broker.configs])].flatMap(([name, value]) => [
    '--set',
    `${name}=${value}`,
  ])
  return ['start', ...configFiles.flatMap((file) => ['--config', file]), ...configs]
}

/** Returns at once if the node is a single broker, which the caller then runs. Otherwise it ends the process when done. */
export async function maybeRunHost(
  context: CliContext,
  processes: Processes,
  options: StartOptions,
  config: BrokerConfig,
  services: LocalServices,
): Promise<void> {
  const { terminal, world } = context
  // A supervisor sets this variable for its brokers.
  if (terminal.environment.SLUICE_HOST_BROKERS !== undefined) return
  const disk = createNodeDisk()
  const stored = readLayout(disk, config.logDirectories, readHostFile)
  const count = brokerCountOf(options.brokers, stored, machineLimits())
  if (count === 1 && (stored?.brokers.length ?? 1) === 1) return

  const plan = planHost(config, count, stored)
  checkMemoryLimit(containerLimits(), { nodes: plan.brokers.length, services: options.services.length })
  const environment = { SLUICE_HOST_BROKERS: String(plan.brokers.length) }
  const addresses = plan.brokers.slice(0, count).map(({ listeners }) => listeners[0] ?? DEFAULT_LISTENER)
  const bootstrap = addresses.map(connectable)
  const isSecured = config.securityProtocols.get(addresses[0]?.name ?? '') !== 'PLAINTEXT'

  const supervisor = new HostSupervisor(plan, stored, {
    clock: world.clock,
    terminal,
    removal: brokerRemoval(context, bootstrap.join()),
    spawn: (broker, listener, siblings) =>
      processes.start(argumentsOf(options, broker), listener, {
        ...environment,
        ...(siblings && { SLUICE_HOST_SIBLINGS: JSON.stringify(siblings) }),
      }),
    hasData: ({ directories }) => directories.some((directory) => isFormatted(disk, directory)),
    store: (layout) => writeLayout(disk, config.logDirectories, layout),
    async startServices() {
      if (!(await services.start(bootstrap, isSecured))) return false
      await terminal.write(clusterGreeting(addresses, isSecured) + services.greeting)
      return true
    },
    stopServices: () => services.stop(),
  })

  // A terminal and a parent process such as npm may both deliver one Ctrl-C.
  let signalledMs = Number.NEGATIVE_INFINITY
  const onSignal = (): void => {
    if (world.clock.monotonicMs() - signalledMs <= limits.duplicateSignalMs) return
    signalledMs = world.clock.monotonicMs()
    supervisor.stop()
  }
  terminal.onSignal('SIGINT', onSignal)
  terminal.onSignal('SIGTERM', onSignal)
  terminal.exit(await supervisor.run())
}

/**
 * Supervises the processes of `sluice start --nodes N`.
 *
 * If a node fails to start, all are stopped. If a node exits later, the others keep running, so that users can try a failover.
 */

import { type LocalNode, planLocalCluster } from '../broker/config/hosts/local-cluster-plan.ts'
import type { StartOptions } from '../cli/start.ts'
import { shellCommand } from '../runtime/node/process/invocation.ts'
import type { Processes, StartedProcess } from '../runtime/processes.ts'
import type { Terminal } from '../runtime/terminal.ts'
import { hostConfigSources } from './broker-process.ts'
import { clusterGreeting, connectable, WARNING_PREFIX } from './greeting.ts'
import type { LocalServices } from './local-services.ts'

/** Runs until every node has exited. The exit code is 0 if all shut down gracefully. */
export async function runLocalCluster(
  terminal: Terminal,
  processes: Processes,
  options: StartOptions,
  services: LocalServices,
): Promise<void> {
  const { nodes, problems, warnings } = planLocalCluster(options.nodes, hostConfigSources(terminal, options))
  for (const message of [...warnings, ...problems]) terminal.writeError(`sluice: ${message}\n`)
  terminal.exit(problems.length > 0 ? 1 : await supervise(terminal, processes, nodes, services))
}

function supervise(
  terminal: Terminal,
  processes: Processes,
  nodes: readonly LocalNode[],
  services: LocalServices,
): Promise<number> {
  const children = new Map<number, StartedProcess>()
  const ready = new Set<number>()
  let exitCode = 0
  let isStopping = false

  const stopAll = (): void => {
    isStopping = true
    void services.stop().then(() => {
      for (const child of children.values()) child.signal('SIGTERM')
    })
  }

  const onAllReady = async ({ isSecured, isAddressSecured }: LocalNode): Promise<void> => {
    const addresses = nodes.map(({ address }) => address)
    if (await services.start(addresses.map(connectable), isAddressSecured))
      return terminal.write(clusterGreeting(addresses, isSecured) + services.greeting)
    exitCode = 1
    stopAll()
  }

  const onUnexpectedExit = (node: LocalNode, cause: string): void => {
    if (ready.has(node.id)) {
      const restart = shellCommand(node.arguments.map(redactSecret))
      terminal.writeError(
        `sluice: node ${node.id} exited (${cause}); the other nodes keep running. Restart it with:\n  ${restart}\n`,
      )
      return
    }
    terminal.writeError(`sluice: node ${node.id} failed to start (${cause}); stopping the other nodes\n`)
    exitCode = 1
    stopAll()
  }

  terminal.onSignal('SIGINT', stopAll)
  terminal.onSignal('SIGTERM', stopAll)
  return new Promise((resolve) => {
    for (const node of nodes) {
      const child = processes.start(node.arguments, {
        onLine(text) {
          if (text.startsWith(WARNING_PREFIX)) void terminal.write(`${text}\n`)
          // A node prints one such line for each of its listeners.
          if (!text.startsWith('listening on ') || ready.has(node.id)) return
          // On the default address a node binds `localhost`, to accept connections on ::1 too.
          void terminal.write(`node ${node.id} ${text.replace('localhost:', `${node.address.host}:`)}\n`)
          ready.add(node.id)
          if (ready.size === nodes.length) void onAllReady(node)
        },
        onExit(isClean, cause) {
          children.delete(node.id)
          if (!isClean) exitCode = 1
          if (!isStopping) onUnexpectedExit(node, cause)
          if (children.size === 0) resolve(exitCode)
        },
      })
      children.set(node.id, child)
    }
  })
}

function redactSecret(argument: string): string {
  return argument.replace(
    /^([\w.-]+\.(?:password|passphrase|secret|key|jaas\.config|initial\.users))=.*/s,
    '$1=<redacted>',
  )
}
